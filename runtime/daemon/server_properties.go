package daemon

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/sluicehq/sluice/internal/kafka/logdirs"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/serverprops"
	"github.com/sluicehq/sluice/runtime/node"
)

// CheckServerProperties judges the Apache Kafka file that in names as a start would,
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
	for _, line := range slices.Concat(c.ServerProperties.Remarks(), d.unreadVariables(), exposures(c), securityWarnings(c)) {
		d.out.warn("%s", line)
	}
	if c.InsecurePublic {
		d.o.Log.Warn("--insecure-public: listeners without authentication may be open to other machines")
	}
}
