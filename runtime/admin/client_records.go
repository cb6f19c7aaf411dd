package admin

import (
	"context"
	"net/url"

	"github.com/sluicehq/sluice/runtime/admin/internal/records"
)

// The answer of Client.Records; docs/reference/http-api.md describes its fields.
type (
	RecordPage = records.RecordPage
	Record     = records.Record
)

// Records reads a page of a topic. The query is that of GET /api/v1/records.
func (c *Client) Records(ctx context.Context, query url.Values) (RecordPage, error) {
	return get[RecordPage](ctx, c, "/api/v1/records?"+query.Encode())
}
