// Package binread keeps released names working; the code is in internal/encoding/binread.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package binread

import "github.com/sluicehq/sluice/internal/encoding/binread"

type Reader = binread.Reader

func New(b []byte) Reader { return binread.New(b) }
