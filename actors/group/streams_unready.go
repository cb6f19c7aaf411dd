package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/group/internal/streams"
)

const (
	// unreadyAfterMs outlasts a normal start, in which internal topics are missing for one heartbeat.
	unreadyAfterMs = 15_000
	// restartGapMs is how long a group may be empty within one crash loop of its application.
	restartGapMs = 60_000
)

// Unready is a streams group that has members, and needs an operator before they can all work.
type Unready struct {
	Group string
	// Cause is missing_source_topics, incorrectly_partitioned_topics, missing_internal_topics or stale_topology.
	Cause string
	// Reason names the group, the cause and the next step.
	Reason string
}

// obstacle is what keeps a streams group from working, and since when (ms). The zero value is none.
type obstacle struct {
	cause string
	since int64
}

// step takes the cause that a heartbeat has found, and reports whether it has lasted long enough to be named.
func (o *obstacle) step(now int64, cause string) (lasts bool) {
	if cause != o.cause {
		*o = obstacle{cause, now}
	}
	return cause != "" && now-o.since >= unreadyAfterMs
}

// checkReadiness follows each heartbeat.
func (c *streamsGroup) checkReadiness() {
	why := c.layout.Diagnose()
	if why.Cause == "" {
		why = c.diagnoseMembers()
	}
	if c.obstacle.step(c.s.now, why.Cause) {
		c.s.unready.set(c.g.id, why)
	} else {
		c.s.unready.remove(c.g.id)
	}
}

func (c *streamsGroup) diagnoseMembers() streams.Diagnosis {
	var staleHosts []string
	for _, m := range c.members {
		if m.TopologyEpoch < c.topology.Epoch {
			staleHosts = append(staleHosts, m.ClientHost)
		}
	}
	return streams.DiagnoseStale(staleHosts, len(c.members))
}

// unreadyGroups is what a coordinator shows to health checks, which must not wait for its actor.
type unreadyGroups struct {
	mu     sync.Mutex
	groups map[string]streams.Diagnosis
}

func (u *unreadyGroups) set(group string, why streams.Diagnosis) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.groups == nil {
		u.groups = map[string]streams.Diagnosis{}
	}
	if was := u.groups[group]; was.Cause == why.Cause {
		why.CreateFailure = was.CreateFailure
	}
	u.groups[group] = why
}

func (u *unreadyGroups) remove(group string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.groups, group)
}

func (u *unreadyGroups) createFailed(group string, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if why := u.groups[group]; why.Cause == streams.CauseInternalTopics {
		why.CreateFailure = strings.ToValidUTF8(fmt.Sprintf("%.500s", err), "")
		u.groups[group] = why
	}
}

func (u *unreadyGroups) list() (list []Unready) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, group := range slices.Sorted(maps.Keys(u.groups)) {
		why := u.groups[group]
		list = append(list, Unready{group, why.Cause, fmt.Sprintf("streams group %.200q is not ready: %s", group, why)})
	}
	return list
}

// Unready lists the streams groups that have not been ready for 15 s, by name. It does not block.
func (r Ref) Unready() []Unready {
	if u := r.c.unready.Load(); u != nil {
		return u.list()
	}
	return nil
}

// CreateTopicsFailed records for Unready why the MissingTopics of a group were not created.
func (r Ref) CreateTopicsFailed(group string, err error) {
	if u := r.c.unready.Load(); u != nil {
		u.createFailed(group, err)
	}
}
