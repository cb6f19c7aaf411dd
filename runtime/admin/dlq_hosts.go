package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// Limits of the edge hosts' part in the cluster's list of dead-letter queues.
const (
	dlqHostsMax     = 50
	dlqHostBytesMax = 256 << 10
)

// addHostQueues adds the queues of the hosts that have reported dead letters.
func (f fleetAPI) addHostQueues(ctx context.Context, all *DeadLetterQueues) {
	if f.service == nil || !f.service.Enabled() {
		return
	}
	hosts := slices.DeleteFunc(f.service.View(ctx, fleet.Query{}).Hosts, func(h FleetHost) bool { return h.DeadLetters == 0 })
	if more := len(hosts) - dlqHostsMax; more > 0 {
		all.Unreachable[fmt.Sprintf("%s and %d other hosts", hosts[dlqHostsMax].Name, more-1)] = fmt.Sprintf("only %d hosts are asked at once; name one with --node", dlqHostsMax)
		hosts = hosts[:dlqHostsMax]
	}
	ctx, cancel := context.WithTimeout(ctx, dlqGatherTimeout)
	defer cancel()
	queues, errs := make([][]DeadLetterQueue, len(hosts)), make([]error, len(hosts))
	var asking task.Group
	for i, h := range hosts {
		asking.Start(func() { queues[i], errs[i] = f.hostQueues(ctx, h.Name) })
	}
	asking.Wait()
	for i, h := range hosts {
		if all.Queues = append(all.Queues, queues[i]...); errs[i] != nil {
			all.Unreachable[h.Name] = errs[i].Error()
		}
	}
}

func (f fleetAPI) hostQueues(ctx context.Context, host string) ([]DeadLetterQueue, error) {
	response, err := f.service.Do(ctx, host, peerhttp.Request{Caller: peerhttp.AsNode, Path: dlqPath + "?node=" + host})
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %d; try sluice dlq list --node %s", response.StatusCode, host)
	}
	var own DeadLetterQueues
	if err := json.NewDecoder(io.LimitReader(response.Body, dlqHostBytesMax)).Decode(&own); err != nil {
		return nil, err
	}
	for i := range own.Queues { // later requests go there, so a host must not name another
		own.Queues[i].Node = host
	}
	return own.Queues, nil
}
