package admin

import (
	"context"
	"errors"
	"net/url"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
)

// Links lists the cluster's links, without their partitions.
func (c *Client) Links(ctx context.Context) ([]linkapi.LinkStatus, error) {
	return get[[]linkapi.LinkStatus](ctx, c, "/api/v1/links")
}

// Link describes one link.
func (c *Client) Link(ctx context.Context, name string) (linkapi.LinkStatus, error) {
	return get[linkapi.LinkStatus](ctx, c, "/api/v1/link?name="+url.QueryEscape(name))
}

// LinkOperation runs an operation such as "create" to its end, and calls progress every few seconds.
func (c *Client) LinkOperation(ctx context.Context, verb string, q linkapi.LinkRequest, progress func(string)) (linkapi.LinkResult, error) {
	for asked := c; ; asked = c.Pinned() { // the job may be in that node's memory
		result, err := post[linkapi.LinkResult](ctx, asked, "/api/v1/link/"+verb, q)
		if asked != c && errors.Is(err, ErrUnreachable) { // or in the coordinator's, which any node reaches
			result, err = post[linkapi.LinkResult](ctx, c, "/api/v1/link/"+verb, q)
		}
		if err != nil || result.Job == "" {
			return result, err
		}
		progress(result.Progress)
		q = linkapi.LinkRequest{Name: q.Name, Job: result.Job}
	}
}
