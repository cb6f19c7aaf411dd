// Package javazone keeps released names working; the code is in internal/java/javazone.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package javazone

import (
	"time"

	"github.com/sluicehq/sluice/internal/java/javazone"
)

func Load(id string) (*time.Location, error) { return javazone.Load(id) }

func FromTZ(tz string) (*time.Location, error) { return javazone.FromTZ(tz) }
