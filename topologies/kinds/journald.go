package kinds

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
