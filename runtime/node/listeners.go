package node

import (
	"fmt"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
	"github.com/sluicehq/sluice/runtime/kafka"
)

// Check finds the mistakes in a node's broker configs, listeners and security settings. It reads the
// files that they name, but creates nothing and opens no connection.
func Check(c config.Node) error {
	if _, err := checkConfigs(c.Kafka.Configs); err != nil {
		return err
	}
	listeners, err := c.Kafka.Listeners()
	if err != nil {
		return err
	}
	for _, l := range listeners {
		if err := checkListener(l, listenerProps(c.Kafka, l)); err != nil {
			return fmt.Errorf("listener %s: %w", security.ListenerName(l.Name), err)
		}
	}
	if _, err := initialUsers(c); err != nil {
		return err
	}
	if _, err := delegation.ReadConfig(c.Kafka.Configs, c.DelegationTokenKeyFile); err != nil {
		return err
	}
	if err := checkTier(c); err != nil {
		return err
	}
	if err := checkPrevious(c); err != nil {
		return err
	}
	if err := checkBetweenNodes(c); err != nil {
		return err
	}
	_, err = acl.ParseConfig(c.Kafka.Configs)
	return err
}

func listenerProps(k config.Kafka, l config.Listener) security.Props {
	return security.Props{Configs: k.Configs, Listener: security.ListenerName(l.Name)}
}

// checkListener is the part of listenerOptions that needs no running node.
func checkListener(l config.Listener, p security.Props) error {
	if l.Protocol.TLS() {
		if _, err := certs.NewServer(p, l.Protocol); err != nil {
			return err
		}
	}

	if l.Protocol.SASL() {
		_, err := offlineSASL().Listener(p)
		return err
	}
	return nil
}

// listenerOptions adds to o what secures the listener l.
func (sec *nodeSecurity) listenerOptions(l config.Listener, o kafka.Options) (kafka.Options, error) {
	var err error
	if l.Protocol.TLS() {
		if o.TLS, err = sec.listenerTLS(l); err != nil {
			return o, err
		}
	}

	if l.Protocol.SASL() {
		logins := sec.sasl
		logins.Tokens = o.Tokens
		if o.SASL, err = logins.Listener(listenerProps(sec.config.Kafka, l)); err != nil {
			return o, err
		}
	}
	return o, nil
}
