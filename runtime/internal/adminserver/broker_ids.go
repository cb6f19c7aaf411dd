package adminserver

import (
	"net/http"

	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// showBrokerIDs returns v with broker ids in place of node numbers; see package brokerid.
// Only a cluster that has a broker 0 pays for the copy.
func (o *Options) showBrokerIDs(v any) any {
	b := o.Broker()
	if b == nil {
		return v
	}
	image := b.Catalog.Controller().Image()
	if zero, _ := image.Broker(brokerid.Zero); !zero.Zero && b.Catalog.Node() != brokerid.Zero {
		return v
	}
	return brokerid.InFields(v, image.BrokerID)
}

// withBrokerIDs is showBrokerIDs for an answer, unless a node reads it for its own use.
func withBrokerIDs(w http.ResponseWriter, v any) any {
	if w, ok := w.(*response); ok && !w.forNode {
		return w.server.o.showBrokerIDs(v)
	}
	return v
}
