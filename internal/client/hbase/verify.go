package hbase

import (
	"context"
	"crypto/rand"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// Verify checks that the table is online, has the family and takes writes from this
// user. It tries one region, and writes no cell.
func (c *Client) Verify(ctx context.Context) error {
	row := []byte("sluice-verify")
	return c.explain(backoff.Retry(ctx, whileTransient, func() error {
		r, err := c.locate(ctx, row)
		if err != nil {
			return err
		}
		if err = c.verifyRegion(ctx, r, row); err != nil {
			c.regions.remove(r)
		}
		return err
	}))
}

func (c *Client) verifyRegion(ctx context.Context, r *region, row []byte) error {
	call := func(method string, request pb.Builder) error {
		_, err := c.call(ctx, r.server, method, request.Message(1, regionSpecifier(r.name)))
		return err
	}
	// A server checks the family before the permission to read, which a sink does not need.
	exists := pb.Builder{}.Bytes(1, row).Message(2, pb.Builder{}.String(1, c.config.Family)).Bool(10, true)
	if err := call("Get", pb.Builder{}.Message(2, exists)); err != nil && !threw(err, "AccessDeniedException") {
		return err
	}
	// A put without cells passes the checks of any put: permission, read-only table, space quota.
	err := call("Mutate", pb.Builder{}.Message(2, c.encoder.encode(&Mutation{Row: row}, &c.config)))
	if !threw(err, "AccessDeniedException") {
		return err
	}
	// A grant on the family alone covers only a put with a cell. This one has a
	// condition that cannot hold: the cell equals a random value.
	const equal = 2
	value := pb.Builder{}.Message(1, pb.Builder{}.String(1, rand.Text()))
	condition := pb.Builder{}.Bytes(1, row).String(2, c.config.Family).Bytes(3, row).Uint(4, equal).
		Message(5, pb.Builder{}.String(1, "org.apache.hadoop.hbase.filter.BinaryComparator").Message(2, value))
	put := c.encoder.encode(&Mutation{Row: row, Cells: []Cell{{Qualifier: row}}}, &c.config)
	if call("Mutate", pb.Builder{}.Message(2, put).Message(3, condition)) == nil {
		return nil
	}
	return err
}
