package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/txnimport"
)

// txnImports returns one import for each id of req, or none, or the code that refuses them.
// No ACL allows an import: whoever plants an outcome makes an application believe in a commit.
func (r *request) txnImports(req *kmsg.DescribeTransactionsRequest) ([]txnimport.Import, int16) {
	value, found := txnimport.Find(&req.UnknownTags)
	if !found {
		return nil, 0
	}
	if id := r.client.inProcess; id == nil || !id.Node || id.Caller != "" {
		return nil, kerr.ClusterAuthorizationFailed.Code
	}
	imports, err := txnimport.Decode(value, len(req.TransactionalIDs))
	if err != nil {
		r.log().Warn("cannot import transactional ids", "err", err)
		return nil, kerr.InvalidRequest.Code
	}
	return imports, 0
}
