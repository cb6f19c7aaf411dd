package differences

import "github.com/sluicehq/sluice/topologies/kinds"

// ofWholeMessages are the differences by which each message arrives whole and once.
func ofWholeMessages() []difference {
	return []difference{
		{
			kinds:    "taildir",
			when:     "a position file that another sluice source wrote",
			flume:    "resume there, and so skip lines",
			sluice:   "reads the logs from their start",
			restored: true,
			at:       always,
		},
		{
			kinds:    "taildir",
			when:     "an idle file ends inside a line",
			flume:    "send that half after `idleTimeout`",
			sluice:   "waits for its writer",
			restored: true,
			at:       always,
		},
		{
			kinds:    "taildir",
			when:     "a file with the byte order mark of UTF-16 or UTF-32",
			flume:    "cut its bytes at each 0x0A",
			sluice:   "decodes it",
			restored: true,
			at:       without(setting("inputCharset", "")),
		},
		{
			kinds:    "spooldir",
			when:     "a compressed file or an archive",
			flume:    "read its raw bytes",
			sluice:   "decompresses it, or moves it aside",
			restored: true,
			at:       part(kinds.Deserializer, "line").or(part(kinds.Deserializer, "avro")),
		},
		{
			kinds:    "spooldir",
			when:     "a second source on the same files",
			flume:    "let each take some",
			sluice:   "refuses it",
			restored: true,
			at:       always,
		},
		{
			kinds:  "exec",
			when:   "a command is killed within a line",
			flume:  "send the piece as a line",
			sluice: "adds the header `truncated`",
			at:     always,
		},
		{
			kinds:  "netcat",
			when:   "a connection ends within a line",
			flume:  "drop the piece",
			sluice: "answers `FAILED`, or stores it if it gives no answers",
			at:     always,
		},
		{
			kinds:    "netcatudp syslogudp",
			when:     "a datagram of several lines",
			flume:    "drop all but the first",
			sluice:   "keeps them",
			restored: true,
			at:       always,
		},
		{
			kinds:    "syslogudp",
			when:     "a NUL byte at the end of a datagram",
			flume:    "keep it in the body",
			sluice:   "removes it",
			restored: true,
			at:       always,
		},
	}
}
