package streams

import (
	"fmt"
	"slices"
	"strings"
)

// The causes of a Diagnosis, as metrics label them.
const (
	CauseSourceTopics   = "missing_source_topics"
	CausePartitions     = "incorrectly_partitioned_topics"
	CauseInternalTopics = "missing_internal_topics"
	CauseStaleTopology  = "stale_topology"
)

// Diagnosis tells an operator why a group cannot work. The zero value means that it can.
type Diagnosis struct {
	Cause        string
	Detail, Next string
	// CreateFailure is why the internal topics were not created, if that is known.
	CreateFailure string
}

func (d Diagnosis) String() string {
	if d.CreateFailure != "" {
		return fmt.Sprintf("%s, and cannot be created: %s. Correct that, and the next heartbeat creates them", d.Detail, d.CreateFailure)
	}
	return d.Detail + ". " + d.Next
}

// Diagnose explains the layout's Problem.
func (l Layout) Diagnose() Diagnosis {
	if l.Problem == nil {
		return Diagnosis{}
	}
	detail := strings.TrimSuffix(l.Problem.StatusDetail, ".")
	switch l.Problem.StatusCode {
	case MissingSourceTopics:
		return Diagnosis{Cause: CauseSourceTopics, Detail: detail, Next: "Create them with sluice topic create, or correct their names in the application"}
	case MissingInternalTopics:
		return Diagnosis{Cause: CauseInternalTopics, Detail: detail, Next: "The application's log says why they are not created"}
	}
	return Diagnosis{Cause: CausePartitions, Detail: detail, Next: "sluice topic describe shows a topic's partitions"}
}

// DiagnoseStale explains that the members on staleHosts, one each, have an older topology than their group.
func DiagnoseStale(staleHosts []string, members int) Diagnosis {
	if len(staleHosts) == 0 {
		return Diagnosis{}
	}
	detail := fmt.Sprintf("the topology is out of date on %d of its %d members", len(staleHosts), members)
	return Diagnosis{Cause: CauseStaleTopology, Detail: detail, Next: "Upgrade or stop the instance on " + slices.Min(staleHosts) + ", and any like it"}
}
