// Package catalog loads, creates and commits to Iceberg tables, through a REST catalog or in a directory.
package catalog

import (
	"context"
	"errors"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
)

var (
	// ErrNoTable says that a table does not exist.
	ErrNoTable = errors.New("the table does not exist")
	// ErrNoRenames is the answer to Find where no table can be renamed.
	ErrNoRenames = errors.New("tables cannot be renamed here")
	// ErrConflict says that the table has changed. That may have been by this very commit, if a proxy has repeated it.
	ErrConflict = errors.New("another writer has changed the table")
)

// Catalog is the tables of one namespace. It is safe for concurrent use.
type Catalog interface {
	// Check fails if tables could not be written, such as for a wrong address or credential. It leaves nothing behind.
	Check(ctx context.Context) error
	Load(ctx context.Context, name string) (*Table, error)
	// Find loads the table with a UUID, whatever its name is. It may have to load all.
	Find(ctx context.Context, uuid string) (*Table, error)
	// Create makes a table of format 2, and its namespace. The result may have other field ids than schema.
	Create(ctx context.Context, name string, schema *iceberg.Schema, spec iceberg.PartitionSpec, properties map[string]string) (*Table, error)
	// Commit applies a change atomically, and never retries one that may have been applied.
	// After any error but ErrConflict the outcome is unknown, and the change can still be applied later.
	Commit(ctx context.Context, base *Table, change Change) (*Table, error)
	Close()
}

// Table is one version of a table. It does not change.
type Table struct {
	Name string
	Metadata
	// Files has the table's credentials, and works until the Catalog is closed.
	Files storage.Files

	version *version // of a table in a directory
}

// Change is a commit. It conflicts if the table was replaced by another of its name.
type Change struct {
	// Snapshot becomes the head of main, which must not have moved.
	Snapshot *Snapshot
	// Schema becomes the current one, under a free schema id. The table's schema must not have changed.
	Schema *iceberg.Schema
	// Expire removes snapshots. No branch or tag must have moved.
	Expire []int64
	// Properties are set. Alone, they need main not to have moved.
	Properties map[string]string
}
