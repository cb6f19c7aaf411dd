package kafka

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/logdirs"
	"github.com/sluicehq/sluice/topologies/configs"
)

// checkCordon validates a change of cordoned.log.dirs. The controller cannot: it knows no directories.
func (h *configHandler) checkCordon(a controller.Alteration) error {
	for _, op := range a.Ops {
		adds := op.Value != nil && (op.Op == controller.Set || op.Op == controller.Add)
		if a.Kind != controller.BrokerResource || a.Name == "" || op.Name != logdirs.CordonConfig || !adds {
			continue
		}
		entries := configs.Members(*op.Value)
		if op.Op == controller.Add {
			entries = append(entries, configs.Members(h.image().Configs(a.Resource)[op.Name])...)
		}
		slices.Sort(entries)
		if err := h.checkCordonEntries(a.Name, slices.Compact(entries)); err != nil {
			return &controller.Refusal{Code: kerr.InvalidRequest, Why: err.Error()}
		}
	}
	return nil
}

func (h *configHandler) checkCordonEntries(brokerID string, entries []string) error {
	hasPaths := slices.ContainsFunc(entries, func(entry string) bool { return entry != logdirs.All })
	if hasPaths && brokerID != h.ownID() {
		return fmt.Errorf("only broker %s can check its %s; send the request there", brokerID, logdirs.CordonConfig)
	}
	return logdirs.CheckCordon(entries, h.logDirs.Paths())
}
