package controller

import (
	"cmp"
	"slices"
	"strconv"
)

// replicasUsual is how many replicas outlive the loss of any one, and go on.
const replicasUsual = 3

// factorFor is the replication factor on so many nodes where no setting gives one. On two nodes it is 1:
// two replicas would stop with either node.
func factorFor(nodes int) int {
	if nodes < replicasUsual {
		return 1
	}
	return replicasUsual
}

// UsualFactor is how many replicas a topic has where no setting says it: the same
// whichever node leads. A cluster that one broker has begun keeps that broker's default.
func (i *Image) UsualFactor() int16 {
	nodes := len(slices.DeleteFunc(slices.Clone(i.Brokers), func(b Broker) bool { return !i.Stores(b) || b.Remove || b.State == Gone }))
	if slices.ContainsFunc(i.Brokers, func(b Broker) bool { return !i.Stores(b) }) { // the founders' number says nothing of the brokers'
		return int16(factorFor(nodes))
	}
	if len(i.Founders) < 2 {
		return 1
	}
	for _, node := range i.Founders {
		if _, registered := i.Broker(node); !registered {
			nodes++
		}
	}
	return int16(factorFor(nodes))
}

// defaultFactor is that of a topic whose request gives none.
func (m *machine) defaultFactor() int64 {
	return m.now().Shared("default.replication.factor", int64(cmp.Or(m.settings.Factor, m.now().UsualFactor())))
}

// internalFactor is that of the coordinators' topics on so many nodes. If a setting asks for copies,
// two nodes keep two: a lost disk must not take the offsets of records that survive it.
func (m *machine) internalFactor(nodes int) int {
	asked := m.defaultFactor()
	for _, name := range []string{"offsets.topic.replication.factor", "transaction.state.log.replication.factor"} {
		factor, _ := strconv.ParseInt(m.settings.BrokerConfigs[name], 10, 16) // 0 if it is not set
		asked = max(asked, factor)
	}
	if asked > 1 {
		return max(1, min(nodes, replicasUsual))
	}
	return factorFor(nodes)
}
