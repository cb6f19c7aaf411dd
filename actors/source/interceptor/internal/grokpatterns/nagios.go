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
