package daemon

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/serverprops"
)

// exposures warns of each public listener without protection. Whoever declares one in the
// variables of Kafka's images has consented to it.
func exposures(c config.Node) (warnings []string) {
	if !readsVariables(c) {
		return nil
	}
	warn := func(what, addr, flaw string) {
		if flaw != "" && config.CheckBind("", addr, false) != nil {
			warnings = append(warnings, fmt.Sprintf("warning: %s on %s can be reached from other machines and %s", what, addr, flaw))
		}
	}
	listeners, _ := c.Kafka.Listeners() // configure reports the error
	for _, l := range listeners {
		flaw, _ := weakness(l.Protocol, security.Props{Configs: c.Kafka.Configs, Listener: security.ListenerName(l.Name)})
		warn("listener "+l.Name, l.Listen, flaw)
	}
	if c.Cluster.Listen != "" && !c.Cluster.Authenticated() {
		warn("the controller listener", c.Cluster.Listen, "has no authentication")
	}
	return warnings
}

// readsVariables reports whether the node is configured as one of Kafka's images would be.
func readsVariables(c config.Node) bool {
	return c.ServerProperties != nil && c.ServerProperties.Variables
}

// unreadVariables warns of variables that would configure a broker in Kafka's images, and do not here.
func (d *Daemon) unreadVariables() []string {
	c := d.o.Config
	if !d.o.Standalone || readsVariables(c) || c.Kafka.Listen == "" && !c.Cluster.On() {
		return nil
	}
	environ := map[string]string{}
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		environ[name] = value
	}
	names := slices.DeleteFunc(serverprops.BrokerVariables(environ), c.ServerProperties.Refers)
	if len(names) == 0 {
		return nil
	}
	return []string{"warning: the broker ignores " + strings.Join(names, ", ") + "; sluice serve --kafka-env reads them as Kafka's images do"}
}

// settleIDZero applies --broker-id 0.
func (d *Daemon) settleIDZero() {
	c := &d.o.Config
	// The flag's 0 also means "from the name", which wins where a name is given that ends in a number.
	from := d.origin("broker-id")
	number, numbered := config.NumberOf(c.Name)
	nameWins := numbered && number != brokerid.Zero && d.origin("node") != "default"
	if c.Kafka.Node == 0 && from != "" && from != "default" && !nameWins {
		c.Kafka.Node = brokerid.Zero
	}
}

// sayStarted prints the words that Testcontainers and similar tools wait for in Kafka's log.
func (d *Daemon) sayStarted() {
	if kafkas := d.o.Config.ServerProperties; kafkas != nil && (kafkas.Variables || kafkas.StartScript) {
		d.out.say("[KafkaServer id=%d] started (Kafka Server started; Transitioning from RECOVERY to RUNNING)", brokerid.Of(d.o.Config.BrokerID()))
	}
}
