package catalog

import "errors"

func openREST(Config) (Catalog, error) { return nil, errors.ErrUnsupported }

var _ = isLoopback
