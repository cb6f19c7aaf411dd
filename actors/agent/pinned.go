package agent

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Pinned says whether a holds events on its node's disk, and so must not fail over. Beyond
// topologies.Agent.Pinned it knows where an hdfs.path without a scheme leads.
func Pinned(a *topologies.Agent) bool {
	if _, pinned := a.Pinned(); pinned {
		return true
	}
	return slices.ContainsFunc(a.Sinks, func(c topologies.Component) bool {
		if !c.Kind.Has(kinds.NeedsHadoop) || len(c.Channels) == 0 {
			return false
		}
		from, ok := a.Channel(c.Channels[0])
		return ok && from.Kind != nil && from.Kind.Name != "topic" && defaultsToS3(c.Settings.Afresh().String("hdfs.path"))
	})
}

// defaultsToS3 leaves errors to the sink's own check.
func defaultsToS3(path string) bool {
	p, err := hadoopconf.ParsePath(path)
	if err != nil || p.Scheme != "" {
		return false
	}
	conf, err := hadoopconf.Load()
	if err == nil {
		p, err = conf.Qualify(p, hadoopconf.User())
	}
	return err == nil && strings.HasPrefix(p.Scheme, "s3")
}
