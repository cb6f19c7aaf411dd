package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/fleetcmd"
	"github.com/sluicehq/sluice/cmd/sluice/internal/localnode"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
)

const hostsTopology = `version: 1
agents:
  web:
    placement: hosts role=web
    sources:
      log: {type: taildir, filegroups: {app: "${sys:logs}/${host:name}[.]log"}, batchSize: 1000, channels: [disk]}
    channels:
      disk: {type: file, transactionCapacity: 1000}
    sinks:
      orders: {type: kafka, channel: disk, kafka: {bootstrap.servers: "this-node:9092", topic: ` + demoTopic + `}}
`

// demoHosts are the edge agents of a demo, each a process. The zero value has none.
type demoHosts struct {
	cluster *admin.Client
	agents  []*localnode.Node
	logs    []string
	back    int // restarts that have succeeded
}

// start has the hosts join, and rolls their topology out.
func (h *demoHosts) start(ctx context.Context, d *demo) (err error) {
	if d.f.Hosts == 0 {
		return nil
	}
	status := d.daemon.Status()
	if h.cluster, err = admin.NewClient(status.Dir); err != nil {
		return err
	}
	token, err := h.cluster.CreateJoinToken(ctx, admin.JoinTokenRequest{})
	logs, tokenFile := filepath.Join(d.dir, "logs"), filepath.Join(d.dir, "token")
	if err := errors.Join(err, os.Mkdir(logs, 0o700), os.WriteFile(tokenFile, []byte(token.Token), 0o600)); err != nil {
		return err
	}
	for i := range d.f.Hosts {
		name := fmt.Sprint("web-", i+1)
		host := &localnode.Node{Name: name, Log: filepath.Join(d.dir, name+".log"), Args: []string{
			"agent", "--join", status.Addresses["fleet"], "--token-file", tokenFile, "--host-name", name, "--label", "role=web,dc=" + []string{"ams", "fra"}[i%2],
			"--allow-read", logs, "--data", filepath.Join(d.dir, "state", name), "--allow-chaos", "--ready-json",
		}}
		h.agents, h.logs = append(h.agents, host), append(h.logs, filepath.Join(logs, name+".log"))
		if err := host.Start(); err != nil {
			return err
		}
		if err := host.Await(ctx); err != nil {
			return err
		}
	}
	def := deploy.Definition{Name: "web", Files: []deploy.File{{Name: "web.yaml", Text: hostsTopology}}, Properties: map[string]string{"logs": logs}}
	outcome, err := h.cluster.DeployInStages(ctx, def, finishWait, "1,100%", "2s")
	if err != nil {
		return err
	}
	return fleetcmd.Follow(ctx, func(line string) { d.out.line("  %s", line) }, h.cluster, def.Name, outcome.Hosts.Version)
}

// restart kills a host and starts it again, and says how that went.
func (h *demoHosts) restart(turn int) string {
	host, at := h.agents[turn%len(h.agents)], time.Now()
	host.Kill()
	if err := cmp.Or(host.Start(), host.Await(context.Background())); err != nil {
		return err.Error()
	}
	h.back++
	return fmt.Sprintf("killed host %s (kill -9); it runs its topology from disk again after %d ms", host.Name, time.Since(at).Milliseconds())
}

func (h *demoHosts) view() (f admin.Fleet) {
	if h.cluster != nil {
		f, _ = h.cluster.Fleet(context.Background(), admin.FleetQuery{}) // without an answer no host counts as connected
	}
	return f
}

// settled reports whether all hosts are connected and have delivered what they have read.
func (h *demoHosts) settled() bool {
	f := h.view()
	return f.Totals.Connected == len(h.agents) && f.Ledger.Held == 0 && f.Ledger.Unaccounted == 0
}

func (h *demoHosts) end() {
	for _, host := range h.agents {
		host.Kill()
	}
}
