package kinds

var splitAtNul = Property{Name: "splitAtNul", Type: Bool, Default: "false", Support: Noted, Note: "sluice only",
	Meaning: "Whether a NUL byte ends a message too, as Python's SysLogHandler and some devices send them."}

var followSymlinks = Property{Name: "followSymlinks", Type: Enum, Values: []string{"owner", "always", "never"}, Default: "owner",
	Support: Noted, Note: "sluice only; with --compat flume the default is always, as in Flume.",
	Meaning: "Which symbolic links to files are read; owner takes those whose owner also owns the target."}
