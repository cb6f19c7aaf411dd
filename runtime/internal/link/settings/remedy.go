package settings

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/internal/text/shellword"
	"github.com/sluicehq/sluice/topologies/configs"
)

// placeholder stands for a value that cannot be printed as it is.
const placeholder = "VALUE"

// remedy says how to get the source's value here.
func remedy(name string, m mismatch) string {
	c, _ := configs.Broker.Find(baseName(name))
	text := m.source.text
	switch err := c.Check(text); {
	case c.Refused, c.Passive, c.Only != "":
		return "it cannot be changed: " + c.Why
	case c.Name == authorizer && text == "":
		return "give the clients their rights with sluice acl allow"
	case c.Sensitive:
		return "if they differ, restart every node with " + c.Name + "=" + placeholder + " in SLUICE_BROKER_CONFIGS"
	case m.source.hidden:
		return "look it up in the source's server.properties; if they differ, restart every node with " + startFlag(name, placeholder)
	case text == "" && c.ReadOnly:
		return "restart every node without it"
	case err != nil:
		return "it cannot be the same: " + servertext.OneLine(err.Error())
	case servertext.OneLine(text) != text:
		text = placeholder
	}
	if c.ReadOnly {
		return "restart every node with " + startFlag(name, text)
	}
	brokers := "--entity-default"
	if m.here.source == kmsg.ConfigSourceDynamicBrokerConfig { // which wins over that of all brokers
		brokers = "--entity-name " + m.brokerHere
	}
	if text == "" || strings.Contains(text, ",") {
		text = "[" + text + "]"
	}
	return "run: sluice kafka-configs --alter --entity-type brokers " + brokers + " --add-config " + shellword.Quote(servertext.OneLine(name)+"="+text)
}

// startFlag returns the arguments of sluice serve that set a config.
func startFlag(name, text string) string {
	switch name {
	case authorizer:
		return "--acls"
	case superUsers:
		return "--super-users " + shellword.Quote(text)
	case mechanisms:
		return "--sasl-mechanisms " + shellword.Quote(text)
	case "ssl.client.auth":
		if text != "none" {
			text += " --tls-ca FILE"
		}
		return "--tls-client-auth " + text
	case "group.initial.rebalance.delay.ms":
		return "--group-initial-rebalance-delay " + text + "ms"
	case "remote.log.storage.system.enable":
		return "--tier URL"
	}
	switch {
	case !strings.Contains(text, " "):
	case strings.Contains(text, `"`):
		text = "'" + text + "'"
	default:
		text = `"` + text + `"`
	}
	return "--broker-configs " + shellword.Quote(servertext.OneLine(name)+"="+text) + " (only the last such flag counts: put all configs in it, with spaces)"
}
