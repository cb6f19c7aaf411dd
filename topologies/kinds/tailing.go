package kinds

import "slices"

// MultilinePreset is the property that names the languages whose stack traces are joined.
const MultilinePreset = "multiline.preset"

// multiline has the names of the patch that many copies of Flume's TAILDIR carry.
var multiline = sluiceOnly(
	Property{Name: "multiline", Type: Bool, Default: "false", Meaning: "Whether lines are joined into events, as multilinePattern says."},
	Property{Name: MultilinePreset, Type: List, Meaning: "Joins the stack traces of java, python or go, or of several, in place of multiline and multilinePattern."},
	Property{Name: "multilinePattern", Type: Regex, Meaning: "What is searched for in each line."},
	Property{Name: "multilineMatched", Type: Bool, Default: "true", Meaning: "Whether the lines that match are joined to a neighbour, or those that do not."},
	Property{Name: "multilinePatternMatched", Type: Bool, Meaning: "Another name of multilineMatched."},
	Property{Name: "multilinePatternBelong", Type: Enum, Values: []string{"previous", "next"}, Default: "next", Meaning: "The neighbour that such a line is joined to."},
	Property{Name: "multilineMaxLines", Type: Int, Unit: "lines", Default: "500", Min: 1, Max: maxInt, Meaning: "Maximum lines per event; the rest begins another."},
	Property{Name: "multilineMaxBytes", Type: Int, Unit: "bytes", Default: "10485760", Min: 1, Max: 64 << 20, Meaning: "The size beyond which no line is added to an event."},
)

var dropBOM = Property{Name: "dropBOM", Type: Bool, Default: "true", Support: Noted, Note: "sluice only",
	Flume:   &FlumeDefault{"false", "leave a byte order mark in a file's first event"},
	Meaning: "Whether a byte order mark at the start of a file is dropped."}

// withMultiline is with, for a source whose lines may be slow to come.
func withMultiline(common []Property, own ...Property) []Property {
	return slices.Concat(common, own, multiline, sluiceOnly(
		Property{Name: "multilineEventTimeoutSeconds", Type: Int, Unit: "seconds", Default: "5", Min: 0, Max: maxInt,
			Meaning: "How long an event waits for its next line; with 0, until the file is idle or the command ends."},
	))
}

// withTailing is withMultiline, for TAILDIR.
func withTailing(common []Property, own ...Property) []Property {
	return withMultiline(with(common, own...), sluiceOnly(
		Property{Name: "maxDirectoryDepth", Type: Int, Unit: "directories", Default: "8", Min: 0, Max: 64, Meaning: "How many levels of directories ** stands for at most."},
		Property{Name: "inputCharset", Type: Charset, Default: "UTF-8",
			Meaning: "The character set of the files; bodies are UTF-8. Unless it is set, a byte order mark selects UTF-16 or UTF-32."},
		dropBOM,
		Property{Name: "format", Type: Enum, Values: []string{"text", "container"}, Default: "text",
			Meaning: "With container, lines are in the CRI or Docker format: split ones are joined, and headers name their origin."},
		Property{Name: "copyTruncate", Type: Bool, Default: "true",
			Flume:   &FlumeDefault{"false", "read a log's rotated copy again if its name matches"},
			Meaning: "Whether a copy made by rotation is read from where its original was left."},
		Property{Name: "gzipFiles", Type: Enum, Values: []string{"raw", "skip", "read"}, Default: "read",
			Flume:   &FlumeDefault{"raw", "send the bytes of a matching compressed file as lines"},
			Meaning: "What is done with matching files that are compressed: their bytes are read as in Flume, they are skipped, or they are decompressed."},
	)...)
}

func sluiceOnly(properties ...Property) []Property {
	for i := range properties {
		properties[i].Support, properties[i].Note = Noted, "sluice only"
	}
	return properties
}

var followSymlinks = Property{Name: "followSymlinks", Type: Enum, Values: []string{"owner", "always", "never"}, Default: "owner",
	Flume:   &FlumeDefault{"always", "follow a symbolic link whose owner does not own its target"},
	Support: Noted, Note: "sluice only",
	Meaning: "Which symbolic links to files are read; owner takes those whose owner also owns the target."}

var journaldSource = &Kind{
	Category: Source, Name: "journald",
	Abilities: SetsTimestamp | ListsFiles,
	StandIn:   StandIn{Name: "journal file"},
	Meaning:   "Follows the systemd journal through journalctl and makes an event of each entry.",
	Note:      "sluice only",
	Properties: with(sourceCommon,
		Property{Name: "directory", Type: Path, Meaning: "A directory of journal files; the default is this machine's journal, in /var/log/journal and /run/log/journal."},
		Property{Name: "units", Type: List, Meaning: "Only entries of these units are read, such as nginx or getty@*; the default is all entries."},
		Property{Name: "excludeUnits", Type: List, Meaning: "Entries of these units are left out."},
		Property{
			Name: "priority", Type: Enum,
			Values:  []string{"emerg", "alert", "crit", "err", "warning", "notice", "info", "debug", "0", "1", "2", "3", "4", "5", "6", "7"},
			Meaning: "Only entries of this priority or a more severe one are read; the default is all entries.",
		},
		Property{Name: "fields", Type: List, Default: "_HOSTNAME _SYSTEMD_UNIT SYSLOG_IDENTIFIER _PID PRIORITY", Meaning: "The fields that become headers of the same name; * is all but MESSAGE and those that begin with two underscores."},
		Property{Name: "skipToEnd", Type: Bool, Default: "false", Meaning: "Whether a source without a saved cursor starts at the end of the journal."},
		Property{Name: "batchSize", Type: Int, Unit: "events", Default: "1000", Min: 1, Max: maxInt, Meaning: "Maximum entries per batch; a channel's capacity lowers it."},
	),
}

// JournalDirectories are what a journald source reads if it names no directory.
func JournalDirectories() []string { return []string{"/var/log/journal", "/run/log/journal"} }
