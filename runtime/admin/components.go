package admin

import (
	"context"
	"fmt"
	"net/url"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/tap"
)

// SourceFiles are the files of a source on one node or host.
type SourceFiles struct {
	// Listed is false if the source is of a kind that reads no files, or is not running.
	Listed bool `json:"listed"`
	api.FileList
}

// SourceFiles lists at most limit files of the source at path, such as agent/a1/source/r1.
func (c *Client) SourceFiles(ctx context.Context, path string, limit int) (SourceFiles, error) {
	return get[SourceFiles](ctx, c, "/api/v1/component/files?"+url.Values{"path": {path}, "limit": {strconv.Itoa(limit)}}.Encode())
}

// TableMerge is the progress of a merge on one node or host.
type TableMerge = agent.TableMerge

// TableColumn names a column in the tables of a sink.
type TableColumn struct {
	Agent string `json:"agent"`
	Sink  string `json:"sink"`
	// Column is a path with dots. It may name the column, or one of its second columns.
	Column string `json:"column"`
}

// SinkPath is the path of a sink among the components of a node.
func SinkPath(agent, sink string) string { return "agent/" + agent + "/sink/" + sink }

// SinkNodes returns the nodes and hosts that run a sink, and those that may but do not answer.
func (c *Client) SinkNodes(ctx context.Context, agent, sink string) (nodes, unreachable []string, _ error) {
	view, err := get[ComponentView](ctx, c, "/api/v1/component?"+url.Values{"path": {SinkPath(agent, sink)}}.Encode())
	for _, instance := range view.Instances {
		nodes = append(nodes, instance.Node)
	}
	return nodes, view.Unreachable, err
}

// StartTableMerge starts a merge on the client's node, or returns the one that runs for the column.
func (c *Client) StartTableMerge(ctx context.Context, column TableColumn) (TableMerge, error) {
	return post[TableMerge](ctx, c, "/api/v1/table/merge", column)
}

// TableMerge returns the progress of a merge on the client's node.
func (c *Client) TableMerge(ctx context.Context, agent, sink, id string) (TableMerge, error) {
	return get[TableMerge](ctx, c, "/api/v1/table/merge?"+url.Values{"agent": {agent}, "sink": {sink}, "id": {id}}.Encode())
}

// TapComponents are the components that can be tapped.
type TapComponents struct {
	Components  []tap.Component `json:"components"`            // those of the answering node first
	Unreachable []string        `json:"unreachable,omitempty"` // nodes
}

// TapID names an open tap.
type TapID struct {
	ID string `json:"id"`
}

// TapComponents lists the sources, channels and sinks of all nodes.
func (c *Client) TapComponents(ctx context.Context) (TapComponents, error) {
	return get[TapComponents](ctx, c, "/api/v1/tap/components")
}

// OpenTap starts a tap on a node. It ends with CloseTap, or when it is not read.
func (c *Client) OpenTap(ctx context.Context, node string, q tap.Request) (tap.Opened, error) {
	return post[tap.Opened](ctx, c, "/api/v1/tap/open?node="+url.QueryEscape(node), q)
}

// ReadTap returns the events after cursor, waiting for one for at most wait.
func (c *Client) ReadTap(ctx context.Context, t tap.Opened, cursor int64, wait time.Duration) (tap.Page, error) {
	query := url.Values{"node": {t.Component.Node}, "id": {t.ID}, "cursor": {fmt.Sprint(cursor)}, "wait": {wait.String()}}
	return get[tap.Page](ctx, c, "/api/v1/tap/events?"+query.Encode())
}

// CloseTap ends a tap.
func (c *Client) CloseTap(ctx context.Context, t tap.Opened) error {
	return c.command(ctx, "/api/v1/tap/close?node="+url.QueryEscape(t.Component.Node), TapID{t.ID})
}

// ComponentView is a source, channel or sink wherever it runs.
type ComponentView struct {
	Sum         ComponentInstance   `json:"sum"`
	Instances   []ComponentInstance `json:"instances"`             // the worst first
	Unreachable []string            `json:"unreachable,omitempty"` // nodes and hosts that may run further ones
}

// ComponentInstance is a component on one node or host.
type ComponentInstance struct {
	ComponentState
	Node    string `json:"node"`
	Backlog int64  `json:"backlog"`
}
