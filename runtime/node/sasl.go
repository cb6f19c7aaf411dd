package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/sasl"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/jaas"
)

// initialUsersTimeout bounds the wait for the controller to store the initial users.
const initialUsersTimeout = 20 * time.Second

func newSASL(image func() *controller.Image, log *slog.Logger) sasl.Node {
	return sasl.Node{Users: sasl.NewUsers(image), Stats: &sasl.Stats{}, System: jaas.FromEnvironment(os.Getenv), Log: log}
}

// checkSASL builds a listener's mechanisms and discards them.
func checkSASL(p security.Props) error {
	_, err := newSASL(func() *controller.Image { return nil }, slog.New(slog.DiscardHandler)).Listener(p)
	return err
}

// initialUsers reads the file of the setting initial-users, if there is one.
func initialUsers(c config.Node) ([]controller.UserAlteration, error) {
	if c.InitialUsers == "" {
		return nil, nil
	}
	users, err := sasl.ReadInitialUsers(c.InitialUsers)
	if err != nil {
		return nil, fmt.Errorf("initial-users: %w", err)
	}
	return users, nil
}

// storeInitialUsers adds the initial users to a cluster that has never taken any in.
func (n *Node) storeInitialUsers(ctx context.Context, ref controller.Ref) error {
	users, err := initialUsers(n.opt.Config)
	if len(users) == 0 {
		return err
	}
	log := n.opt.Log.With("file", n.opt.Config.InitialUsers)
	if image := ref.Image(); image.UserSeed() != "" {
		for _, u := range users {
			for mechanism := range u.Set {
				if _, ok := image.Credential(u.Name, mechanism); !ok {
					log.Info("the cluster took in its initial users earlier, so this one is not added; use sluice user create", "user", u.Name)
					break
				}
			}
		}
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, initialUsersTimeout)
	defer cancel()
	results, err := ref.AlterUsers(limited, controller.AlterUsers{Users: users, Seed: rand.Text(), DecoyKey: rand.Text()})
	if err != nil && ctx.Err() == nil && n.meeting != nil {
		// Refusing to start would stall a rolling upgrade whose controller is of an earlier release.
		log.Error("cannot store the initial users; the next node that starts with the file tries again", "err", err)
		return nil
	}
	for _, result := range results {
		err = errors.Join(err, result.Err)
	}
	if err != nil {
		return fmt.Errorf("initial-users: %w", err)
	}
	log.Info("the cluster has taken in its initial users", "users", len(users))
	return nil
}

// loginCounts returns nil unless a listener has SASL.
func (n *Node) loginCounts() *admin.Logins {
	listeners, _ := n.opt.Config.Kafka.Listeners() // Check has reported the error
	for _, l := range listeners {
		if s := n.sasl.Stats; l.Protocol.SASL() {
			return &admin.Logins{
				Succeeded: s.Succeeded.Load(), Failed: s.Failed.Load(), Reauthenticated: s.Reauthenticated.Load(),
				Expired: s.Expired.Load(), Dropped: s.Dropped.Load(), Pending: s.Pending.Load(),
			}
		}
	}
	return nil
}
