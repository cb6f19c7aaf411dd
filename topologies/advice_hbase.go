package topologies

import (
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// hbaseExplanations are the codes of the HBase sinks.
var hbaseExplanations = map[string]string{
	"SL0590": `
A setting of an HBase sink can lose rows that were delivered.

With enableWal = false, a region server acknowledges rows that are only in its
memory, and a crash loses them. With the suffix nano, or timestamp under
compat=flume, two events can get the same row key, and the later one replaces
the earlier.`,
}

// hbase warns of the settings with which delivered rows can be lost.
func (v *validator) hbase(a *Agent, c *Component) {
	who := title(kinds.Sink, c.Name)
	if !c.Settings.Bool("enableWal") && c.Settings.Has("enableWal") {
		f := v.add("SL0590", Warning, c.place("enableWal"), 0, "%s: without the write-ahead log, a crash of a region server loses rows that it has acknowledged", who)
		f.Hint, f.Flume = "remove enableWal", "lose them too"
	}
	for _, part := range Parts(c.Kind, c.Settings.Values()) {
		suffix := strings.TrimSpace(part.Values["suffix"].Text)
		if part.Kind != nil && part.Kind.Name == "simple" && (suffix == "nano" || suffix == "timestamp" && a.Compat) {
			f := v.add("SL0590", Warning, c.place("serializer.suffix"), 0, "%s: with the suffix %s, events of the same instant can overwrite each other's rows", who, suffix)
			f.Hint, f.Flume = "use the suffix uuid", "overwrite them too"
		}
	}
}
