package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/kafka/logdirs"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/serverprops"
	"github.com/sluicehq/sluice/runtime/node"
)

// CheckServerProperties validates the Apache Kafka file that in names as a start would,
// without creating anything or opening a connection. What depends on the machine or on
// further flags is a warning. The error is for a file that cannot be read.
func CheckServerProperties(in config.Input) (*config.ServerProperties, error) {
	c, _, err := config.Read(in)
	if failed := (*serverprops.Error)(nil); errors.As(err, &failed) {
		return failed.Report, nil
	}
	report := c.ServerProperties
	if err != nil {
		return nil, err
	}
	if report == nil {
		return nil, errors.New("the setting server-properties names no file")
	}
	if err := serverprops.CheckDirectories(report.Directories...); err != nil {
		report.Warn(err, "log.dirs")
	}
	if err := checkMainDisk(c); err != nil {
		report.Warn(err, "log.dirs")
	}
	if err := checkCordon(c); err != nil {
		report.Fail(err, logdirs.CordonConfig)
	}
	if err := checkBinds(c); err != nil {
		report.Warn(err, "listeners")
	}
	// A check stops at its first error, so each listener gets its own.
	listeners, _ := c.Kafka.Listeners() // Read has checked them
	c.Kafka.Listen, c.Kafka.Advertise = "", ""
	parts := []config.Node{c}
	for _, l := range listeners {
		c.Kafka.Listen = l.Name + "=" + l.Listen
		parts = append(parts, c)
	}
	for _, part := range parts {
		switch err := node.Check(part); {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
			report.Warn(err, "listeners")
		case err != nil:
			report.Fail(err, "listeners")
		}
	}
	return report, nil
}

// checkDataDirectory keeps a node out of Apache Kafka's log directories.
func checkDataDirectory(c config.Node) error {
	dirs := []string{c.Dir}
	if c.ServerProperties != nil {
		dirs = append(dirs, c.ServerProperties.Directories...)
	}
	return c.ServerProperties.Locate(serverprops.CheckDirectories(dirs...), "log.dirs")
}

// announce tells at each start how the settings differ from what they may suggest.
func (d *Daemon) announce() {
	c := d.o.Config
	for _, line := range slices.Concat(c.ServerProperties.Warnings(), d.unreadVariables(), exposures(c), securityWarnings(c)) {
		d.out.warn("%s", line)
	}
	if c.InsecurePublic {
		d.o.Log.Warn("--insecure-public: listeners without authentication may be open to other machines")
	}
}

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
