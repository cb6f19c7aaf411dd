// Package znode keeps released names working; the code is in internal/client/zookeeper.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package znode

import "github.com/sluicehq/sluice/internal/client/zookeeper"

type Node = zookeeper.Node

func New(connect, name string) (*Node, error) { return zookeeper.New(connect, name) }
