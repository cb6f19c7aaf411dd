package admin

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// FleetQuery chooses hosts. The zero value chooses all.
type FleetQuery struct{ Name, Selector, Topology string }

// Fleet is the hosts of a cluster at one moment.
type Fleet struct {
	Totals   FleetTotals    `json:"totals"`
	Hosts    []FleetHost    `json:"hosts"` // the worst first, then by name
	Rollouts []FleetRollout `json:"rollouts"`
	Ledger   agent.Ledger   `json:"ledger"`
	// Removed are in Ledger and Topics too. A query for some hosts has none.
	Removed RemovedHosts `json:"removed,omitzero"`
	// Topics counts the records that each topic has acknowledged to these hosts.
	Topics      map[string]int64 `json:"topics,omitempty"`
	Unreachable []string         `json:"unreachable,omitempty"` // nodes
	Refused     []RefusedHost    `json:"refused,omitempty"`     // by name
}

// Warnings name the hosts that wait for the operator, as after a restore.
func (f Fleet) Warnings() (warnings []string) {
	var ahead, topologies, refused []string
	for _, h := range f.Hosts {
		if h.State == HostConnected && len(h.Ahead) > 0 {
			ahead, topologies = append(ahead, h.Name), append(topologies, h.Ahead...)
		}
	}
	for _, h := range f.Refused {
		refused = append(refused, h.Name)
	}
	if len(ahead) > 0 {
		warnings = append(warnings, fmt.Sprintf("hosts keep a newer version of topology %s than the cluster has: %s; run sluice deploy with the current files", someOf(topologies), someOf(ahead)))
	}
	if len(refused) > 0 {
		warnings = append(warnings, fmt.Sprintf("hosts are refused: %s; sluice fleet list says why", someOf(refused)))
	}
	return warnings
}

// namedMax is how many names a warning lists.
const namedMax = 5

func someOf(names []string) string {
	slices.Sort(names)
	return plural.Some(slices.Compact(names), namedMax)
}

// FleetTotals counts hosts.
type FleetTotals struct {
	Hosts     int `json:"hosts"`
	Connected int `json:"connected"`
	Silent    int `json:"silent"`
	Failing   int `json:"failing"` // of the connected ones
	Stopped   int `json:"stopped"`
	Left      int `json:"left"`
}

// The states of a host.
const (
	HostConnected    = "connected"
	HostDisconnected = "disconnected"
	HostSilent       = "silent"  // disconnected for SilentAfter
	HostStopped      = "stopped" // it has announced its stop
	HostLeft         = "left"    // the same for an ephemeral host, which has no next start
)

// FleetHost is a host that has joined, with its last report.
type FleetHost struct {
	Name      string            `json:"name"`
	Labels    map[string]string `json:"labels,omitempty"`
	Principal string            `json:"principal"`
	Token     string            `json:"token"` // the id
	Joined    time.Time         `json:"joined"`
	State     string            `json:"state"`
	Health    string            `json:"health"`
	Reason    string            `json:"reason,omitempty"`
	Node      string            `json:"node,omitempty"` // that it is connected to
	Address   string            `json:"address,omitempty"`
	Version   string            `json:"version,omitempty"`
	Release   release.Number    `json:"release,omitempty"`
	LastSeen  time.Time         `json:"lastSeen,omitzero"`
	Local     bool              `json:"local,omitempty"`     // it runs its own files, and takes no deployments
	Ephemeral bool              `json:"ephemeral,omitempty"` // as its token is
	HostSummary
}

// HostSummary is what a host says of itself. Counts are since its data directory was created.
type HostSummary struct {
	InRate     float64          `json:"inRate"`
	OutRate    float64          `json:"outRate"`
	Ledger     agent.Ledger     `json:"ledger"`
	Topics     map[string]int64 `json:"topics,omitempty"`
	Topologies []HostTopology   `json:"topologies,omitempty"`
	Problems   []HostProblem    `json:"problems,omitempty"`
	// Stranded are the events of Ledger.Held that are in channels which no longer run.
	Stranded int64 `json:"stranded,omitempty"`
	// DeadLetters are those that wait in its queues.
	DeadLetters int64 `json:"deadLetters,omitempty"`
	UnreadBytes int64 `json:"unreadBytes,omitempty"`
	// AbandonedBytes are what the sources of removed agents had not read when they stopped, since the process started.
	AbandonedBytes int64 `json:"abandonedBytes,omitempty"`
	// AbandonedEvents are the least that those sources have lost of input that cannot be read again.
	AbandonedEvents int64 `json:"abandonedEvents,omitempty"`
	// Filtered is for the report of a rollback.
	Filtered []HostFiltered `json:"filtered,omitempty"`
	// ReadFailure is why a host that has left may have more unread than UnreadBytes.
	ReadFailure string `json:"readFailure,omitempty"`
	// Stopping announces that the process is about to end.
	Stopping bool `json:"stopping,omitempty"`
	// Policy is the same on hosts that allow deployments the same things.
	Policy string `json:"policy,omitempty"`
	// The node sets these: the topologies of which the host keeps a newer version than the
	// cluster has, and those whose rollout leaves it out for that reason.
	Ahead []string `json:"ahead,omitempty"`
	Skips []string `json:"skips,omitempty"`
	HostStats
}

// Topology returns the topology of that name, or the zero value.
func (h *HostSummary) Topology(name string) HostTopology {
	if i := slices.IndexFunc(h.Topologies, func(t HostTopology) bool { return t.Name == name }); i >= 0 {
		return h.Topologies[i]
	}
	return HostTopology{}
}

// HostStats are the gauges of a host that a node would serve as metrics.
type HostStats struct {
	// Fill, from 0 to 1, is that of its fullest channel, and OldestSeconds the age of its oldest event.
	Fill          float64 `json:"fill,omitempty"`
	OldestSeconds float64 `json:"oldestSeconds,omitempty"`
	// DiskUsed, from 0 to 1, is of the volume of its data directory.
	DiskUsed float64 `json:"diskUsed,omitempty"`
	// Causes are some of HostCauses, each once.
	Causes []string `json:"causes,omitempty"`
}

// HostTopology is a topology on one host.
type HostTopology struct {
	Name    string `json:"name"`
	Version int    `json:"version"`          // that runs; 0 for none, and for local files
	Wanted  int    `json:"wanted,omitempty"` // set if it differs
	Error   string `json:"error,omitempty"`  // why Wanted does not run
	// During a rollout, Failing is what the version has broken, and Starting a component that does not run yet.
	Failing  string `json:"failing,omitempty"`
	Starting string `json:"starting,omitempty"`
	// Unchecked is why the host cannot tell whether the version works: it failed in the same way before, or is paused.
	Unchecked string `json:"unchecked,omitempty"`
	// Draining are the events that agents and channels which were taken from the host are still delivering.
	Draining int64 `json:"draining,omitempty"`
}

// HostProblem is something on a host that needs attention.
type HostProblem struct {
	Path   string `json:"path"` // agent/a1/sink/k1, store, host
	Reason string `json:"reason"`
	Error  bool   `json:"error,omitempty"` // otherwise it is a warning
}

// HostFiltered is what interceptors and selectors had dropped in the sources that a host's
// last change of a topology replaced.
type HostFiltered struct {
	Topology string `json:"topology"`
	Version  int    `json:"version"` // that ran until then
	Events   int64  `json:"events"`
}

// RemovedHosts sums the last reports of the hosts that were removed or replaced.
type RemovedHosts struct {
	Hosts int `json:"hosts"`
	// Unreported are those of which no node had a report, so that their counts are missing.
	Unreported int `json:"unreported,omitempty"`
	// Stayed are the events that they had not delivered. Ledger has them as unaccounted.
	Stayed      int64            `json:"stayed"`
	DeadLetters int64            `json:"deadLetters,omitempty"` // that waited in their queues
	UnreadBytes int64            `json:"unreadBytes,omitempty"` // of their files
	Ledger      agent.Ledger     `json:"ledger"`
	Topics      map[string]int64 `json:"topics,omitempty"`
	// Recent are the last ones that had events or were unreported, the newest first.
	Recent []RemovedHost `json:"recent,omitempty"`
}

// RemovedHost is one of RemovedHosts.
type RemovedHost struct {
	Name        string    `json:"name"`
	Removed     time.Time `json:"removed"`
	Stayed      int64     `json:"stayed,omitempty"`
	DeadLetters int64     `json:"deadLetters,omitempty"`
	UnreadBytes int64     `json:"unreadBytes,omitempty"`
	Unreported  bool      `json:"unreported,omitempty"`
}

// RefusedHost has tried to connect within the last minute. Its name is what it claims.
type RefusedHost struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Reason  string `json:"reason"`
}

// FleetRollout is the progress of a topology's newest version over the hosts.
type FleetRollout struct {
	Topology string    `json:"topology"`
	Version  int       `json:"version"`
	Previous int       `json:"previous"`
	Author   string    `json:"author"`
	Started  time.Time `json:"started"`
	Ended    time.Time `json:"ended,omitzero"`
	State    string    `json:"state"`
	Reason   string    `json:"reason,omitempty"`
	Stages   []string  `json:"stages"`
	Stage    int       `json:"stage"`    // index in Stages
	Hosts    int       `json:"hosts"`    // that it changes; once it is done unchecked, all that should run it
	Admitted int       `json:"admitted"` // of them, those told to update
	Updated  int       `json:"updated"`
	Offline  int       `json:"offline"`
	// SkippedHosts were told to update, and have not checked the version. Skipped names the first of them.
	SkippedHosts int           `json:"skippedHosts,omitempty"`
	Skipped      []SkippedHost `json:"skipped,omitempty"`
	// Filtered is, after a rollback, the least that the bad version's interceptors and selectors had dropped.
	Filtered int64 `json:"filtered,omitempty"`
}

// SkippedHost is a host that a rollout has gone past.
type SkippedHost struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}

// HostPlan names the hosts that a deployment changes.
type HostPlan struct {
	Start     []string `json:"start,omitempty"`
	Change    []string `json:"change,omitempty"`
	Stop      []string `json:"stop,omitempty"`
	Unchanged int      `json:"unchanged"`
	// Version is that of the rollout to follow; 0 if there is none.
	Version int `json:"version,omitempty"`
	// Checked is how many of the hosts that start or change have tried to load the topology, in a plan.
	Checked  int           `json:"checked,omitempty"`
	Problems []PlanProblem `json:"problems,omitempty"`
}

// PlanProblem is why a deployment would not work on some hosts.
type PlanProblem struct {
	Host   string `json:"host"`  // the first
	Hosts  int    `json:"hosts"` // how many have it
	Reason string `json:"reason"`
	Error  bool   `json:"error,omitempty"` // they would refuse the version; otherwise it is a warning
}

// JoinTokenRequest says what a new token allows.
type JoinTokenRequest struct {
	// TTL is a duration; "" is 24h, and 0 never expires.
	TTL      string `json:"ttl,omitempty"`
	MaxHosts int    `json:"maxHosts,omitempty"`
	// Labels, if there are any, are all that its hosts may have. The value * lets the host choose.
	Labels map[string]string `json:"labels,omitempty"`
	// Principal is who its hosts are to ACLs; "" is User:host-NAME.
	Principal string `json:"principal,omitempty"`
	// Ephemeral has its hosts deliver all their events when they stop, and removes those that stay away.
	Ephemeral bool `json:"ephemeral,omitempty"`
}

// JoinToken describes a token.
type JoinToken struct {
	JoinTokenRequest
	ID      string    `json:"id"`
	State   string    `json:"state"` // valid, expired, used up or revoked
	Author  string    `json:"author"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"`
	Hosts   int       `json:"hosts"`
	// Token is the secret text, which only its creator gets.
	Token string `json:"token,omitempty"`
}

// Fleet lists edge hosts and rollouts.
func (c *Client) Fleet(ctx context.Context, q FleetQuery) (Fleet, error) {
	return get[Fleet](ctx, c, "/api/v1/fleet?"+url.Values{"name": {q.Name}, "selector": {q.Selector}, "topology": {q.Topology}}.Encode())
}

// RemoveHost forgets an edge host, and cuts it off.
func (c *Client) RemoveHost(ctx context.Context, name string) error {
	return c.command(ctx, "/api/v1/fleet/remove", Named{name})
}

// JoinTokens lists the tokens, without their secrets.
func (c *Client) JoinTokens(ctx context.Context) ([]JoinToken, error) {
	return get[[]JoinToken](ctx, c, "/api/v1/fleet/tokens")
}

// CreateJoinToken returns a new token with its secret.
func (c *Client) CreateJoinToken(ctx context.Context, q JoinTokenRequest) (JoinToken, error) {
	return post[JoinToken](ctx, c, "/api/v1/fleet/token/create", q)
}

// ExpireJoinToken lets no further host join with a token.
func (c *Client) ExpireJoinToken(ctx context.Context, id string) error {
	return c.command(ctx, "/api/v1/fleet/token/expire", Named{id})
}

// RevokeJoinToken also cuts off the hosts that have joined with it.
func (c *Client) RevokeJoinToken(ctx context.Context, id string) error {
	return c.command(ctx, "/api/v1/fleet/token/revoke", Named{id})
}
