package agent

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Reconsider corrects the faults that were found in the text of t by this machine's
// Hadoop configuration, on which the meaning of an hdfs.path without a host depends.
func Reconsider(t *topologies.Topology, faults []topologies.Fault) []topologies.Fault {
	usesHadoop := false
	for _, a := range t.Agents {
		for _, sink := range a.Sinks {
			value, ok := sink.Settings.Value("hdfs.path")
			if !ok || !sink.Kind.Has(kinds.NeedsHadoop) {
				continue
			}
			usesHadoop = true
			saysLocal := func(f topologies.Fault) bool { return f.Code == "SL0340" && f.Pos == value.Pos }
			switch local, err := isLocal(value.Text); {
			case errors.Is(err, hadoopconf.ErrNoHost):
				faults = append(faults, topologies.Fault{
					Code: "SL0341", Severity: topologies.Note, Agent: a.Name, Pos: value.Pos,
					Message: fmt.Sprintf("sink %q would not be ready on this machine: hdfs.path: %v", sink.Name, err),
				})
			case !local: // Check reports other errors
				faults = slices.DeleteFunc(faults, saysLocal)
			default:
				if i, dirs := slices.IndexFunc(faults, saysLocal), hadoopconf.Dirs(); i >= 0 && len(dirs) > 0 {
					faults[i].Hint = fmt.Sprintf("no core-site.xml in %s names a cluster; %s", strings.Join(dirs, " or "), faults[i].Hint)
				}
			}
		}
	}
	if usesHadoop {
		conf, _ := hadoopconf.Load() // Check reports the error
		for _, warning := range conf.Warnings() {
			faults = append(faults, topologies.Fault{Code: "SL0570", Severity: topologies.Warning, Message: warning, Hint: "retype the line"})
		}
	}
	return faults
}

func isLocal(text string) (bool, error) {
	p, err := hadoopconf.ParsePath(text)
	if err != nil || p.Scheme == "file" || p.Host != "" {
		return p.Scheme == "file", err
	}
	conf, err := hadoopconf.Load()
	if err == nil {
		p, err = conf.Qualify(p, "")
	}
	return p.Scheme == "file", err
}
