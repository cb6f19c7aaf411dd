package admin

var aclDenials = desc("sluice_acl_denials_total", "Checks of Kafka requests and of agents that ACLs denied. Filtering a listing does not count.", "node")

// denials is reported by a node that has ACLs on.
func (m meter) denials(node string, count *int64) {
	if count != nil {
		m.counter(aclDenials, *count, node)
	}
}
