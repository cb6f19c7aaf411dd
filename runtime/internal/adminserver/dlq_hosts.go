package adminserver

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Limits of the edge hosts' part in the cluster's list of dead-letter queues.
const (
	dlqHostsMax     = 50
	dlqHostBytesMax = 256 << 10
)

// addHostQueues adds the queues of the hosts that have reported dead letters.
func (f fleetAPI) addHostQueues(ctx context.Context, all *admin.DeadLetterQueues) {
	if f.service == nil || !f.service.Enabled() {
		return
	}
	hosts := hostsToAsk(f.service.View(ctx, fleet.Query{}).Hosts, all.Unreachable)
	ctx, cancel := context.WithTimeout(ctx, dlqGatherTimeout)
	defer cancel()
	queues, errs := make([][]admin.DeadLetterQueue, len(hosts)), make([]error, len(hosts))
	task.Parallel(hosts, func(i int, h string) { queues[i], errs[i] = f.hostQueues(ctx, h) })
	for i, h := range hosts {
		all.Queues = append(all.Queues, queues[i]...)
		if errs[i] != nil {
			all.Unreachable[h] = errs[i].Error()
		}
	}
}

// hostsToAsk returns connected hosts with dead letters, and says in leftOut why others are missing.
func hostsToAsk(hosts []admin.FleetHost, leftOut map[string]string) []string {
	var connected, away []string
	for _, h := range hosts {
		switch {
		case h.DeadLetters == 0:
		case h.State == admin.HostConnected:
			connected = append(connected, h.Name)
		default:
			away = append(away, h.Name)
		}
	}
	leave := func(names []string, why string) {
		if len(names) == 1 {
			leftOut[names[0]] = why
		} else if len(names) > 1 {
			leftOut[fmt.Sprintf("%d hosts, such as %s,", len(names), names[0])] = why
		}
	}
	asked := min(len(connected), dlqHostsMax)
	leave(away, "not connected; see sluice fleet list")
	leave(connected[asked:], fmt.Sprintf("only %d hosts are asked at once; name one with --node", dlqHostsMax))
	return connected[:asked]
}

func (f fleetAPI) hostQueues(ctx context.Context, host string) ([]admin.DeadLetterQueue, error) {
	response, err := f.service.Do(ctx, host, peerhttp.Request{Caller: peerhttp.AsNode, Path: dlqPath + "?node=" + host})
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %d; try sluice dlq list --node %s", response.StatusCode, host)
	}
	var own admin.DeadLetterQueues
	if err := json.NewDecoder(io.LimitReader(response.Body, dlqHostBytesMax)).Decode(&own); err != nil {
		return nil, err
	}
	for i := range own.Queues { // later requests go there, so a host must not name another
		own.Queues[i].Node = host
	}
	return own.Queues, nil
}
