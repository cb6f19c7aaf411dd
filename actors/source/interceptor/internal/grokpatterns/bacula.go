package grokpatterns

import "strings"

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
