package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
)

const mechanismsKey = "sasl.enabled.mechanisms"

// saslMechanisms fills in sasl.enabled.mechanisms. It runs after kafka and broker-configs.
func saslMechanisms(n *Node, v string) error {
	if v == "" {
		return nil
	}
	names, err := sasl.ParseMechanisms(v)
	if err != nil {
		return err
	}
	if listeners, err := n.Kafka.Listeners(); err == nil && !slices.ContainsFunc(listeners, func(l Listener) bool { return l.Protocol.SASL() }) {
		return errors.New("no listener uses SASL; add one, as in --kafka SASL_SSL://HOST:PORT or SASL_PLAINTEXT://HOST:PORT")
	}
	n.Kafka.set(mechanismsKey, strings.Join(names, ","))
	return nil
}

// InitialUser is a user for the file of the setting initial-users.
type InitialUser struct {
	Name, Password string
	Mechanisms     []string // nil: SCRAM-SHA-256 and SCRAM-SHA-512
	Iterations     int32    // 0: 4096
	// SaltSeed, if set, decides the salts, so that each node of a cluster can write the same file.
	SaltSeed string
}

// AddInitialUser appends a user's SCRAM verifiers, not its password, to the file at path.
// It creates the file with mode 0600, and refuses a name that the file has.
func AddInitialUser(path string, u InitialUser) error {
	var kinds []sasl.SCRAM
	for _, name := range u.Mechanisms {
		if _, ok := sasl.FindSCRAM(name); !ok {
			return fmt.Errorf("%q is not SCRAM-SHA-256 or SCRAM-SHA-512", name)
		}
	}
	for _, kind := range sasl.SCRAMs {
		if len(u.Mechanisms) == 0 || slices.Contains(u.Mechanisms, kind.Name) {
			kinds = append(kinds, kind)
		}
	}
	return sasl.AddInitialUser(path, u.Name, u.Password, kinds, cmp.Or(u.Iterations, sasl.MinIterations), u.SaltSeed)
}
