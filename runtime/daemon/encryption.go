package daemon

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/adminserver"
	"github.com/sluicehq/sluice/topologies"
)

// keyPollInterval is how soon a running node follows a rotation of its key file.
const keyPollInterval = time.Second

// keysFor returns the keys of the key file, else those that the encryption.* properties of
// the file channels in defs name, else nil. defs are the definitions that the node is
// started with: the store needs its key before it knows of any others.
func (d *Daemon) keysFor(defs []deploy.Definition) (*encryption.Keyring, error) {
	if path := d.o.Config.EncryptionKeyFile; path != "" {
		return encryption.ReadKeyFile(path)
	}
	var agents []topologies.Agent
	for _, def := range defs {
		// Loading may run the commands of config filters, so it is not repeated needlessly.
		if !slices.ContainsFunc(def.Files, func(f deploy.File) bool { return strings.Contains(f.Text, "encryption") }) {
			continue
		}
		t, faults := d.load(def)
		if t == nil || !def.Lenient && topologies.Failed(faults, def.Agent) {
			return nil, &deploy.ConfigError{Faults: faults}
		}
		agents = append(agents, t.Agents...)
	}
	return agent.EncryptionKeys(agents)
}

// currentKeys returns the keys that a restart would use.
func (d *Daemon) currentKeys() (*encryption.Keyring, error) {
	defs := slices.Clone(d.defs)
	for i, def := range defs {
		if def.Remote != nil {
			if files := d.deploys.RemoteFiles(def.Name); files != nil {
				defs[i].Files = files
			}
			continue
		}
		if len(def.Paths) == 0 || d.o.Config.EncryptionKeyFile != "" {
			continue
		}
		var err error
		if defs[i], err = deploy.ReadDefinition(def, def.Paths...); err != nil {
			return nil, err
		}
	}
	keys, err := d.keysFor(defs)
	if keys == nil && err == nil {
		err = encryption.KeyErrorf("no channel has encryption.* properties any more; the store stays encrypted, and the next start needs them or --encryption-key-file")
	}
	return keys, err
}

// keyFollower rotates the store's key when the configured active key changes.
type keyFollower struct {
	deployed chan struct{} // a topology has changed, and with it perhaps encryption.activeKey
	end      func()
	failure  atomic.Pointer[admin.Reason] // nil while the keys are usable
}

// followKeys starts a keyFollower, or returns nil if the node is not encrypted.
func (d *Daemon) followKeys() *keyFollower {
	if d.node.Store.Cipher() == nil {
		return nil
	}
	d.o.Log.Info("encryption at rest is on", "key", d.node.Store.Cipher().Wrapped().KeyID)
	f := &keyFollower{deployed: make(chan struct{}, 1)}
	owner := task.Logged(d.o.Log, "key watcher")
	f.end = task.Background(context.Background(), func(ctx context.Context) {
		defer task.Recover(owner)
		ticker := time.NewTicker(keyPollInterval)
		defer ticker.Stop()
		if d.o.Config.EncryptionKeyFile == "" {
			ticker.Stop() // a Java key store is slow to read
		}
		for logged := ""; ; {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			case <-f.deployed:
			}
			err := owner.Try(func() error {
				keys, err := d.currentKeys()
				if err != nil {
					return err
				}
				return d.node.Store.RotateKey(keys)
			})
			if err == nil {
				logged = ""
				f.failure.Store(nil)
			} else if err.Error() != logged {
				logged = err.Error()
				d.o.Log.Error("cannot follow the configured encryption keys; the node keeps its current key, and may not start again", "err", err)
				f.failure.Store(&admin.Reason{Part: "store", State: agent.Running, Since: time.Now(),
					Reason: "the encryption keys are unusable, so the node may not start again; restore them before it stops: " + topologies.Redact(logged)})
			}
		}
	})
	return f
}

func (f *keyFollower) noteDeployment() {
	if f == nil {
		return
	}
	task.Notify(f.deployed)
}

func (f *keyFollower) stop() {
	if f != nil {
		f.end()
	}
}

// keyedNode adds a keyFollower's failure, and those of an edge host, to the node's status.
type keyedNode struct {
	adminserver.Reporter
	keys  *keyFollower // may be nil
	fleet fleetRole
}

func (n keyedNode) Status() admin.Status { return n.withWarning(n.Reporter.Status()) }

func (n keyedNode) BriefStatus() admin.Status { return n.withWarning(n.Reporter.BriefStatus()) }

func (n keyedNode) withWarning(s admin.Status) admin.Status {
	s.Warnings = append(s.Warnings, n.fleet.reasons()...)
	if n.keys != nil {
		if failure := n.keys.failure.Load(); failure != nil {
			s.Warnings = append(s.Warnings, *failure)
		}
	}
	return s
}
