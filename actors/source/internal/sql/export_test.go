package sql

import (
	"context"
	"database/sql/driver"

	"github.com/sluicehq/sluice/actors/source/api"
)

// UseConnection has a source connect with connect in place of its driver.
func UseConnection(src api.Source, connect func() (driver.Conn, error)) {
	src.(*source).server.connect = func(context.Context, string, dialer) (driver.Conn, error) { return connect() }
}
