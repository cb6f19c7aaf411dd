package channel

import (
	"context"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
)

// Verify tries the channel's topic as its producer (write) or its consumer would, without
// writing or consuming a record. It says what that has shown and what it has not.
func (k *Remote) Verify(ctx context.Context, write bool) (checked, unchecked string, err error) {
	access := kafkaclient.Access{Options: k.consuming.Options, Topics: []string{k.topic}, AutoCreate: k.consuming.AutoCreate}
	if write {
		access.Options, access.Write, access.AutoCreate = k.producing.Options, true, true
	}
	return access.Verify(ctx)
}
