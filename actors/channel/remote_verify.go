package channel

import (
	"context"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
)

// Verify tries the channel's topic as its producer (write) or its consumer would, without
// writing or consuming a record. It says what that has shown and what it has not.
func (k *Remote) Verify(ctx context.Context, write bool) (checked, unchecked string, err error) {
	access := k.consuming.ReadAccess()
	if write {
		access = kafkaclient.Access{Options: k.producing.Options, ZooKeeper: k.zooKeeper, Topics: []string{k.topic}, Write: true, AutoCreate: true}
	}
	return access.Verify(ctx)
}
