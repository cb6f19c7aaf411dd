package parquet

import "errors"

// ErrUnsupported marks a file or a column that may be valid, but that this package cannot read.
var ErrUnsupported = errors.New("not supported")
