package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
)

// initialUsersTimeout bounds the wait for the controller to store the initial users.
const initialUsersTimeout = 20 * time.Second

func newSASL(image func() *controller.Image, log *slog.Logger) sasl.Node {
	return sasl.Node{Users: sasl.NewUsers(image), Stats: &sasl.Stats{}, Log: log}
}

// offlineSASL knows no stored users. It is for checking settings.
func offlineSASL() sasl.Node {
	return newSASL(func() *controller.Image { return nil }, slog.New(slog.DiscardHandler))
}

// initialUsers reads the file of the setting initial-users, if there is one.
func initialUsers(c config.Node) ([]controller.UserAlteration, error) {
	if c.InitialUsers == "" {
		return nil, nil
	}
	users, err := sasl.InitialUsers(c.InitialUsers)
	if err != nil {
		return nil, fmt.Errorf("initial-users: %w", err)
	}
	return users, nil
}

// allInitialUsers adds those that are given by their passwords.
func allInitialUsers(c config.Node, stored *controller.Image) ([]controller.UserAlteration, error) {
	users, err := initialUsers(c)
	if err != nil {
		return nil, err
	}
	return sasl.WithPasswords(users, c.InitialPasswords, stored)
}

// storeInitialUsers adds the initial users to a cluster that has never taken any in.
func (sec *nodeSecurity) storeInitialUsers(ctx context.Context, ref controller.Ref) error {
	log := sec.log.With("file", cmp.Or(sec.config.InitialUsers, "KAFKA_CLIENT_USERS"))
	image := ref.Image()
	users, err := allInitialUsers(sec.config, image)
	if len(users) == 0 {
		return err
	}
	if image.Users().Seed() != "" {
		logIgnoredUsers(log, image, users)
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, initialUsersTimeout)
	defer cancel()
	results, err := ref.AlterUsers(limited, controller.AlterUsers{Users: users, Seed: rand.Text(), DecoyKey: rand.Text()})
	if err != nil && ctx.Err() == nil && sec.config.Cluster.On() {
		// An election may outlast the timeout, and refusing to start would take away one more voter.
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
	image = ref.Image()
	users, err = allInitialUsers(sec.config, image)
	logIgnoredUsers(log, image, users) // those that existed, or another node's file won
	return err
}

// maxLoggedUsers bounds the names in one log line.
const maxLoggedUsers = 10

// logIgnoredUsers names the initial users whose stored credentials are absent or differ.
func logIgnoredUsers(log *slog.Logger, image *controller.Image, users []controller.UserAlteration) {
	var ignored []string
	for _, u := range users {
		for mechanism, want := range u.Set {
			if got, ok := image.Users().Credential(u.Name, mechanism); !ok || subtle.ConstantTimeCompare(got.StoredKey, want.StoredKey) != 1 {
				ignored = append(ignored, u.Name)
				break
			}
		}
	}
	if len(ignored) > 0 {
		log.Warn("ignoring initial users whose stored credentials differ or are absent: the file is taken in once and changes no existing user; "+
			"use sluice user passwd or sluice user create, or remove the setting initial-users",
			"count", len(ignored), "users", strings.Join(ignored[:min(len(ignored), maxLoggedUsers)], ","))
	}
}

// loginCounts returns nil unless a listener has SASL.
func (sec *nodeSecurity) loginCounts() *nodestats.Logins {
	listeners, _ := sec.config.Kafka.Listeners() // Check has reported the error
	for _, l := range listeners {
		if s := sec.sasl.Stats; l.Protocol.SASL() {
			return &nodestats.Logins{
				Succeeded: s.Succeeded.Load(), Failed: s.Failed.Load(), Reauthenticated: s.Reauthenticated.Load(),
				Expired: s.Expired.Load(), Dropped: s.Dropped.Load(), Pending: s.Pending.Load(),
			}
		}
	}
	return nil
}
