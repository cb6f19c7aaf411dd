package admin

import (
	"context"
	"net/url"
	"time"

	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// Named is a request that concerns one thing.
type Named struct {
	Name string `json:"name"`
}

// Outcome is the answer to plan, deploy and reload.
type Outcome struct {
	Plan   topologies.Plan    `json:"plan"`
	Faults []topologies.Fault `json:"faults,omitempty"` // warnings and notes
	// Hosts is set for a topology with edge agents, whose rollout goes on after the answer.
	Hosts *HostPlan `json:"hosts,omitempty"`
}

// Sinks is how many instances of a sink are to run.
type Sinks struct {
	Agent     string `json:"agent"`
	Sink      string `json:"sink"`
	Instances int    `json:"instances"`
}

// Back is the version of a definition to go back to; 0 is the one before.
type Back struct {
	Name    string `json:"name"`
	Version int    `json:"version"`
}

// TopologySource is a version of a topology's definition.
type TopologySource struct {
	Definition deploy.Definition `json:"definition"`
	Masked     []string          `json:"masked"` // the text of each file without its secrets, for display
	Version    int               `json:"version,omitempty"`
	Revision   string            `json:"revision"`
}

// Topologies are the definitions that run.
func (c *Client) Topologies(ctx context.Context) ([]deploy.Deployed, error) {
	return get[[]deploy.Deployed](ctx, c, "/api/v1/topologies")
}

// Plan says what Deploy would do.
func (c *Client) Plan(ctx context.Context, d deploy.Definition) (Outcome, error) {
	return post[Outcome](ctx, c, "/api/v1/plan", d)
}

// Deploy runs d on the node: all of it or nothing.
func (c *Client) Deploy(ctx context.Context, d deploy.Definition) (Outcome, error) {
	return post[Outcome](ctx, c, "/api/v1/deploy", d)
}

// Undeploy stops and forgets the definition called name.
func (c *Client) Undeploy(ctx context.Context, name string) error {
	return c.command(ctx, "/api/v1/undeploy", Named{name})
}

// Reload makes the node read the files of the definition called name again.
func (c *Client) Reload(ctx context.Context, name string) (Outcome, error) {
	return post[Outcome](ctx, c, "/api/v1/reload", Named{name})
}

// ScaleSink has so many instances of a sink run; 0 is what its definition says.
func (c *Client) ScaleSink(ctx context.Context, s Sinks) error {
	return c.command(ctx, "/api/v1/scale/sink", s)
}

// Rollback deploys an earlier version again, and says as which one.
func (c *Client) Rollback(ctx context.Context, b Back) (deploy.Version, error) {
	return post[deploy.Version](ctx, c, "/api/v1/topology/rollback", b)
}

// History are the last versions of a definition, the oldest first.
func (c *Client) History(ctx context.Context, name string) ([]deploy.Version, error) {
	return get[[]deploy.Version](ctx, c, "/api/v1/topology/history?name="+url.QueryEscape(name))
}

// DeployAndWait is Deploy that also waits, for at most wait, until the new components run, and
// else restores the previous version. With 0 it returns once the cluster has stored d.
func (c *Client) DeployAndWait(ctx context.Context, d deploy.Definition, wait time.Duration) (Outcome, error) {
	return c.DeployInStages(ctx, d, wait, "", "")
}

// RollbackAndWait is Rollback that waits as DeployAndWait does, and says what it has changed.
func (c *Client) RollbackAndWait(ctx context.Context, b Back, wait time.Duration) (deploy.RolledBack, error) {
	return post[deploy.RolledBack](ctx, c.waiting(wait), "/api/v1/topology/rollback?wait="+wait.String(), b)
}

// waiting is c with the time for a change and for undoing it.
func (c *Client) waiting(wait time.Duration) *Client {
	return c.withTimeout(2 * (c.http.Timeout + wait))
}

// DeployInStages is DeployAndWait with the stages and the soak time of the rollout to edge
// hosts, which may be empty. Fleet shows how that goes on.
func (c *Client) DeployInStages(ctx context.Context, d deploy.Definition, wait time.Duration, stages, soak string) (Outcome, error) {
	return c.DeployWithBudget(ctx, d, wait, stages, soak, "")
}

// DeployWithBudget is DeployInStages with a failure budget, such as 3 or 10%; "" is the default.
func (c *Client) DeployWithBudget(ctx context.Context, d deploy.Definition, wait time.Duration, stages, soak, budget string) (Outcome, error) {
	query := url.Values{"wait": {wait.String()}, "rollout": {stages}, "soak": {soak}, "failureBudget": {budget}}
	return post[Outcome](ctx, c.waiting(wait), "/api/v1/deploy?"+query.Encode(), d)
}

// TopologySource returns the deployed definition of a topology, with its secrets.
func (c *Client) TopologySource(ctx context.Context, name string) (TopologySource, error) {
	return get[TopologySource](ctx, c, "/api/v1/topology/definition?name="+url.QueryEscape(name))
}

// TopologyFailures says what fails anywhere in the topology of that name, or for "" in all.
func (c *Client) TopologyFailures(ctx context.Context, name string) ([]TopologyFailures, error) {
	return get[[]TopologyFailures](ctx, c, "/api/v1/topology/failures?"+url.Values{"name": {name}}.Encode())
}

// TopologyFailures is what fails in one topology, on any node or edge host.
type TopologyFailures struct {
	Topology string         `json:"topology"`
	Failures []FailureGroup `json:"failures"`          // errors first, then the most widespread
	Omitted  int            `json:"omitted,omitempty"` // groups beyond groupsMax
}

// FailureGroup is the failures of one path whose reasons differ only in numbers, file names and
// the name of the node or host. Its Reason is that of On[0].
type FailureGroup struct {
	Condition
	Path  string   `json:"path"`  // agent/a1/sink/k1, topology/NAME, store, node or host
	Count int      `json:"count"` // of nodes and hosts
	On    []string `json:"on"`    // the first placesMax of them
}
