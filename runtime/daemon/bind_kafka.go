package daemon

import (
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/configs"
)

// checkKafkaBinds refuses a Kafka listener that other machines can reach, unless it
// authenticates its clients without exposing their passwords.
func checkKafkaBinds(c config.Node) error {
	listeners, err := c.Kafka.Listeners()
	if err != nil || c.InsecurePublic || c.Kafka.AllowPublic {
		return err
	}
	for _, l := range listeners {
		flaw, remedy := weakness(l.Protocol, security.Props{Configs: c.Kafka.Configs, Listener: security.ListenerName(l.Name)})
		if flaw != "" && config.CheckBind("", l.Listen, false) != nil {
			what := "--kafka"
			if l.Name != "" {
				what = "listener " + l.Name
			}
			return fmt.Errorf("%s: %s can be reached from other machines and %s; bind 127.0.0.1, %s, or pass --insecure-public", what, l.Listen, flaw, remedy)
		}
	}
	return nil
}

// weakness says why a listener is unfit for a shared network, and what would fix that.
func weakness(protocol security.Protocol, p security.Props) (flaw, remedy string) {
	switch protocol {
	case security.Plaintext:
		return "has no authentication", "use SASL_SSL (see sluice security init)"
	case security.SSL:
		if !strings.EqualFold(strings.TrimSpace(p.Get("ssl.client.auth")), "required") {
			return "has no authentication", "set ssl.client.auth=required or use SASL_SSL"
		}
	case security.SASLPlaintext:
		mechanisms := configs.Members(strings.ToUpper(p.Get("sasl.enabled.mechanisms")))
		if slices.Contains(mechanisms, "PLAIN") {
			return "takes PLAIN passwords without TLS", "use SASL_SSL or SCRAM"
		}
		if slices.Contains(mechanisms, "OAUTHBEARER") {
			return "takes bearer tokens without TLS", "use SASL_SSL"
		}
	}
	return "", ""
}
