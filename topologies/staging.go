package topologies

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// stages says whether a sink commits events before they are in a finished file, which only
// its node can then make: the bytes for S3 are on its disk, and its state lists the rows
// for Parquet, bzip2 and LZO. Behind a topic channel any node can.
func (a *Agent) stages(sink *Component) bool {
	if !sink.Kind.Has(kinds.StagesLocally) || len(sink.Channels) == 0 || a.drains(sink, "topic") {
		return false
	}
	settings := sink.Settings.Afresh()
	lower := func(property string) string { return strings.ToLower(strings.TrimSpace(settings.String(property))) }
	scheme, _, _ := strings.Cut(lower("hdfs.path"), "://")
	codec := lower("hdfs.codeC") // or its class
	codec = strings.TrimSuffix(codec[strings.LastIndexByte(codec, '.')+1:], "codec")
	return slices.Contains([]string{"s3", "s3a", "s3n"}, scheme) || lower("serializer") == "parquet" || slices.Contains([]string{"bzip2", "lzo", "lzop"}, codec)
}

// stagedFailover refuses a staging sink behind a log channel, whose purpose is to fail over.
func (v *validator) stagedFailover(a *Agent) {
	if placed := a.Placed(); placed.Every || placed.Node != "" {
		return
	}
	for i := range a.Sinks {
		if s := &a.Sinks[i]; s.Of == "" && a.stages(s) && a.drains(s, "log") {
			v.add("SL0159", Error, s.place("channel"), 0, "%s cannot fail over with log channel %q: its unfinished files would stay behind", title(kinds.Sink, s.Name), s.Channels[0]).
				Hint = "write to a topic with a kafka sink and read it with a topic channel, or set placement to node=NAME or every"
		}
	}
}
