package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/fleetcmd"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// joinFlags make an agent a host of a cluster's fleet.
type joinFlags struct {
	daemon.Join
	labels     []string
	uplinkRate string
}

func (f *joinFlags) add(cmd *cobra.Command) {
	l := cmd.Flags()
	l.StringSliceVar(&f.Addresses, "join", nil, "join a cluster as an edge host: HOST:PORT of its nodes' --fleet ports, with commas")
	l.StringVar(&f.TokenFile, "token-file", "", "with --join: file with a token from sluice fleet token create; needed until the host has joined")
	l.StringVar(&f.Name, "host-name", "", "with --join: the host's name in the fleet (default: the machine's)")
	l.StringSliceVar(&f.labels, "label", nil, "with --join: KEY=VALUE, by which topologies choose their hosts")
	l.StringArrayVar(&f.AllowRead, "allow-read", nil, "with --join: a directory or file that deployed topologies may read")
	l.StringArrayVar(&f.AllowWrite, "allow-write", nil, "with --join: a directory that deployed topologies may read and write")
	l.StringVar(&f.Proxy, "proxy", "", "with --join: HTTP proxy as http://[USER:PASSWORD@]HOST:PORT, or none ("+proxyVariable+"; default: HTTPS_PROXY if a direct connection fails)")
	l.BoolVar(&f.Compress, "uplink-compress", false, "with --join: compress what is sent to the cluster")
	l.StringVar(&f.uplinkRate, "uplink-rate", "", "with --join: upload limit per second, such as 128kbit or 2MiB (default: none)")
}

// read returns nil without --join.
func (f *joinFlags) read(cmd *cobra.Command) (_ *daemon.Join, err error) {
	given := func(names ...string) bool { return slices.ContainsFunc(names, cmd.Flags().Changed) }
	f.Local = given("name", "conf-file", "conf-uri", "zkConnString")
	switch {
	case !given("join") && given("token-file", "host-name", "label", "allow-read", "allow-write"):
		return nil, errors.New("--token-file, --host-name, --label, --allow-read and --allow-write need --join")
	case !given("join") && given("proxy", "uplink-compress", "uplink-rate"):
		return nil, errors.New("--proxy, --uplink-compress and --uplink-rate need --join")
	case !given("join"):
		return nil, nil
	case f.Local && given("allow-read", "allow-write"):
		return nil, errors.New("--allow-read and --allow-write limit deployments, and an agent with its own configuration takes none")
	case !f.Local && given("dryrun"):
		return nil, errors.New("--dryrun needs a configuration; to preview a deployment, run sluice plan")
	case f.Name == "":
		if f.Name, err = os.Hostname(); err != nil {
			return nil, fmt.Errorf("%w; pass --host-name", err)
		}
	}
	if f.Labels, err = fleetcmd.ParseLabels(f.labels); err != nil {
		return nil, err
	}
	if f.UplinkRate, err = parseUplinkRate(cmp.Or(f.uplinkRate, "0")); err != nil {
		return nil, err
	}
	f.Proxy = cmp.Or(f.Proxy, os.Getenv(proxyVariable))
	return &f.Join, f.Check()
}

// runEdgeAgent runs a host that gets its topologies from the cluster.
func runEdgeAgent(cmd *cobra.Command, f *agentFlags, join *daemon.Join) error {
	f.node.standard["allow-exec"] = "false"
	properties, cfg, err := f.setUp(cmd)
	if err != nil {
		return err
	}
	cfg.Name = join.Name
	if cfg.Dir, err = findNodeStore(cmd, cfg, "edge", join.Addresses); err != nil {
		return err
	}
	outliveReaders()
	return runDaemon(cmd, daemon.Options{
		Config: cfg, Origins: f.node.origins, Properties: properties, Java: cli.Java(cmd, properties), Ephemeral: true, PollInterval: -1, Join: join,
	}, f.readyJSON)
}

// proxyVariable stands in for --proxy, whose password every user of the machine could read.
const proxyVariable = "SLUICE_PROXY"

// parseUplinkRate returns the bytes a second of "128kbit" or "16KiB", each also with "/s".
// It refuses "10Mb", which means bits to some and bytes to others.
func parseUplinkRate(text string) (int64, error) {
	size := strings.TrimSuffix(text, "/s")
	amount, inBits := strings.CutSuffix(strings.ToLower(size), "bit")
	n, err := humanize.ParseBytes(amount)
	if err != nil || strings.HasSuffix(size, "b") || n > math.MaxInt64 || n == 0 && strings.Trim(amount, "0") != "" {
		return 0, fmt.Errorf("--uplink-rate %.40q: want a rate such as 128kbit, 10mbit or 500KiB", text)
	}
	if inBits {
		n = (n + 7) / 8
	}
	return int64(n), nil
}
