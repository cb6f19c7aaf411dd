package grokpatterns

import "strings"

// nagiosFields are the values that Nagios separates with semicolons. A name in upper case is the
// last one, and takes the rest of the line.
var nagiosFields = map[string]string{
	"host": "DATA:host.hostname", "HOST": "GREEDYDATA:host.hostname",
	"service": "DATA:service.name", "SERVICE": "GREEDYDATA:service.name",
	"comment": "DATA:nagios.log.comment", "COMMENT": "GREEDYDATA:nagios.log.comment",
	"OUTPUT": "GREEDYDATA:message", "RESULT": "GREEDYDATA:nagios.log.check_result",
	"user": "DATA:user.name", "state": "DATA:service.state", "kind": "DATA:nagios.log.state_type", "attempt": "INT:nagios.log.attempt:int",
	"command": "DATA:nagios.log.notification_command", "handler": "DATA:nagios.log.event_handler_name",
	"from": "NUMBER:nagios.log.period_from:int", "to": "NUMBER:nagios.log.period_to:int",
	"start": "NUMBER:nagios.log.start_time", "end": "NUMBER:nagios.log.end_time", "fixed": "NUMBER:nagios.log.fixed",
	"trigger": "NUMBER:nagios.log.trigger_id", "duration": "NUMBER:nagios.log.duration:int",
}

// nagiosEntries are the kinds of lines in nagios.log, with their values.
var nagiosEntries = []string{
	"CURRENT_HOST_STATE host state kind attempt OUTPUT",
	"CURRENT_SERVICE_STATE host service state kind attempt OUTPUT",
	"HOST_ALERT host state kind attempt OUTPUT",
	"HOST_DOWNTIME_ALERT host state COMMENT",
	"HOST_EVENT_HANDLER host state kind handler",
	"HOST_FLAPPING_ALERT host state OUTPUT",
	"HOST_NOTIFICATION user host state command OUTPUT",
	"PASSIVE_HOST_CHECK host state COMMENT",
	"PASSIVE_SERVICE_CHECK host service state COMMENT",
	"SERVICE_ALERT host service state kind attempt OUTPUT",
	"SERVICE_DOWNTIME_ALERT host service state COMMENT",
	"SERVICE_EVENT_HANDLER host service state kind handler",
	"SERVICE_FLAPPING_ALERT host service state OUTPUT",
	"SERVICE_NOTIFICATION user host service state command OUTPUT",
	"TIMEPERIOD_TRANSITION service from to",
}

// nagiosCommands are the external commands, with their arguments. One with * is both DISABLE and ENABLE.
var nagiosCommands = []string{
	"*_HOST_CHECK host",
	"*_HOST_NOTIFICATIONS HOST",
	"*_HOST_SVC_NOTIFICATIONS HOST",
	"*_SVC_CHECK host service",
	"*_SVC_NOTIFICATIONS host SERVICE",
	"PROCESS_HOST_CHECK_RESULT host state RESULT",
	"PROCESS_SERVICE_CHECK_RESULT host service state RESULT",
	"SCHEDULE_HOST_DOWNTIME host start end fixed trigger duration user comment",
}

func nagios() map[string]string {
	all := map[string]string{
		"NAGIOSTIME":                          `\[%{NUMBER:timestamp}\]`,
		"NAGIOS_WARNING":                      `Warning:\s*%{GREEDYDATA:message}`,
		"NAGIOS_TYPE_EXTERNAL_COMMAND":        "EXTERNAL COMMAND",
		"NAGIOS_EC_SCHEDULE_SERVICE_DOWNTIME": "SCHEDULE_SERVICE_DOWNTIME",
	}
	lines := []string{"NAGIOS_WARNING"}
	add := func(name, kind, values string) {
		all[name] = "%{NAGIOS_TYPE_" + kind + ":nagios.log.type}: " + values
		lines = append(lines, name)
	}
	for _, entry := range nagiosEntries {
		kind, values := nagiosValues(entry)
		all["NAGIOS_TYPE_"+kind] = strings.ReplaceAll(kind, "_", " ")
		add("NAGIOS_"+kind, kind, values)
	}
	for _, entry := range nagiosCommands {
		written, values := nagiosValues(entry)
		commands := []string{written}
		if rest, both := strings.CutPrefix(written, "*"); both {
			commands = []string{"DISABLE" + rest, "ENABLE" + rest}
		}
		for _, command := range commands {
			all["NAGIOS_EC_"+command] = command
			add("NAGIOS_EC_LINE_"+command, "EXTERNAL_COMMAND", "%{NAGIOS_EC_"+command+":nagios.log.command};"+values)
		}
	}
	all["NAGIOSLOGLINE"] = "%{NAGIOSTIME} " + anyOf(lines)
	return all
}

func nagiosValues(entry string) (name, pattern string) {
	words := strings.Fields(entry)
	var values []string
	for _, word := range words[1:] {
		values = append(values, "%{"+nagiosFields[word]+"}")
	}
	return words[0], strings.Join(values, ";")
}

// baculaValues are the placeholders in baculaMessages.
var baculaValues = []string{
	"<volume>", `%{BACULA_VOLUME:bacula.volume.name}`,
	"<device>", `%{BACULA_DEVICE:bacula.volume.device}`,
	"<path>", `\(%{BACULA_DEVICEPATH:bacula.volume.path}\)`,
	"<time>", `%{BACULA_TIMESTAMP:bacula.timestamp}`,
	"<client>", `%{BACULA_HOST:bacula.client.name}`,
	"<job>", `%{BACULA_JOB:bacula.job.name}`,
	"<other>", `%{INT:bacula.job.other_id}`,
	"<file>", `%{DATA:file.path}`,
	"<error>", `ERR=%{GREEDYDATA:error.message}`,
	"<host>", `%{IPORHOST:client.address}`,
	"<port>", `:%{POSINT:client.port:int}`,
	"<daemon>", `(?:Client: %{BACULA_HOST:bacula.client.name}|Storage daemon)`,
	"<fatal>", `Fatal [Ee]rror:`,
	"<n>", `%{INT}`,
}

// baculaMessages are what Bacula's daemons log, in the order in which they are tried.
var baculaMessages = [][2]string{
	{"MAX_CAPACITY", `User defined maximum volume capacity %{BACULA_CAPACITY:bacula.volume.max_capacity} exceeded on device "<device>" <path>.?`},
	{"END_VOLUME", `End of medium on Volume "<volume>" Bytes=%{BACULA_CAPACITY:bacula.volume.bytes} Blocks=%{BACULA_CAPACITY:bacula.volume.blocks} at <time>.`},
	{"NEW_VOLUME", `Created new Volume "<volume>" in catalog.`},
	{"NEW_LABEL", `Labeled new Volume "<volume>" on (?:file )?device "<device>" <path>.`},
	{"WROTE_LABEL", `Wrote label to prelabeled Volume "<volume>" on device "<device>" <path>`},
	{"NEW_MOUNT", `New volume "<volume>" mounted on device "<device>" <path> at <time>.`},
	{"NOOPEN", `\s*Cannot open .*?: <error>`},
	{"NOOPENDIR", `\s*Could not open directory "?<file>"?: <error>`},
	{"NOSTAT", `\s*Could not stat <file>: <error>`},
	{"NOJOBS", `There are no more Jobs associated with Volume "<volume>". Marking it purged.`},
	{"ALL_RECORDS_PRUNED", `.*?All records pruned from Volume "<volume>"; marking it "Purged"`},
	{"BEGIN_PRUNE_JOBS", `Begin pruning Jobs older than <n> month <n> days .`},
	{"BEGIN_PRUNE_FILES", `Begin pruning Files.`},
	{"PRUNED_JOBS", `Pruned <n> Jobs* for client <client> from catalog.`},
	{"PRUNED_FILES", `Pruned Files from <n> Jobs* for client <client> from catalog.`},
	{"ENDPRUNE", `End auto prune.`},
	{"STARTJOB", `Start Backup JobId <n>, Job=<job>`},
	{"STARTRESTORE", `Start Restore Job <job>`},
	{"USEDEVICE", `Using Device "<device>"`},
	{"DIFF_FS", `\s*%{UNIXPATH} is a different filesystem. Will not descend from %{UNIXPATH} into it.`},
	{"JOBEND", `Job write elapsed time = %{DATA:bacula.job.elapsed_time}, Transfer rate = %{NUMBER} [KMG]? Bytes/second`},
	{"NOPRUNE_JOBS", `No Jobs found to prune.`},
	{"NOPRUNE_FILES", `No Files found to prune.`},
	{"VOLUME_PREVWRITTEN", `Volume "?<volume>"? previously written, moving to end of data.`},
	{"READYAPPEND", `Ready to append to end of Volume "<volume>" size=%{INT:bacula.volume.size:int}`},
	{"CANCELLING", `Cancelling duplicate JobId=<other>.`},
	{"MARKCANCEL", `JobId %{INT:bacula.job.id}, Job <job> marked to be canceled.`},
	{"CLIENT_RBJ", `shell command: run ClientRunBeforeJob "%{GREEDYDATA:bacula.job.client_run_before_command}"`},
	{"VSS", `(?:Generate )?VSS (?:Writer)?`},
	{"MAXSTART", `<fatal> Job canceled because max start delay time exceeded.`},
	{"DUPLICATE", `<fatal> JobId <other> already running. Duplicate job not allowed.`},
	{"NOJOBSTAT", `<fatal> No Job status returned from FD.`},
	{"FATAL_CONN", `<fatal> bsock.c:133 Unable to connect to <daemon> on <host><port>. <error>`},
	{"NO_CONNECT", `Warning: bsock.c:127 Could not connect to <daemon> on <host><port>. <error>`},
	{"NO_AUTH", `Fatal error: Unable to authenticate with File daemon at "?<host>(?:<port>)?"?. Possible causes:`},
	{"NOSUIT", `No prior or suitable Full backup found in catalog. Doing FULL backup.`},
	{"JOB", `(?:Error: )?Bacula %{BACULA_HOST} %{BACULA_VERSION} \(%{BACULA_VERSION}\):`},
	{"NOPRIOR", `No prior Full backup Job record found.`},
}

func bacula() map[string]string {
	all := map[string]string{
		"BACULA_TIMESTAMP":  `%{MONTHDAY}-%{MONTH}(?:-%{YEAR})? %{HOUR}:%{MINUTE}`,
		"BACULA_CAPACITY":   `%{INT}{1,3}(?:,%{INT}{3})*`,
		"BACULA_HOST":       `%{HOSTNAME}`,
		"BACULA_DEVICEPATH": `%{UNIXPATH}`,
		"BACULA_LOGLINE":    `%{BACULA_LOG}`,
	}
	for _, name := range []string{"VOLUME", "DEVICE", "VERSION", "JOB"} {
		all["BACULA_"+name] = `%{USERNAME}`
	}
	values := strings.NewReplacer(baculaValues...)
	var names []string
	for _, message := range baculaMessages {
		name := "BACULA_LOG_" + message[0]
		all[name] = values.Replace(message[1])
		names = append(names, name)
	}
	all["BACULA_LOG"] = `%{BACULA_TIMESTAMP:timestamp} %{BACULA_HOST:host.hostname}(?: JobId %{INT:bacula.job.id})?:? ` + anyOf(names)
	return all
}
