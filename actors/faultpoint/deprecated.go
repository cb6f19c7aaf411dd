// Package faultpoint keeps released names working; the code is in internal/faultpoint.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package faultpoint

import "github.com/sluicehq/sluice/internal/faultpoint"

type Set = faultpoint.Set

var ErrInjected = faultpoint.ErrInjected

func New() *Set { return faultpoint.New() }

func SinkPath(agent, name string) string { return faultpoint.SinkPath(agent, name) }
