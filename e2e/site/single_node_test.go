package site

import "math/rand/v2"

// singleNode is a standalone node beside the site's cluster.
type singleNode struct {
	site    *site
	name    string
	cluster *cluster
	node    *node
}

func startSingleNode(s *site, name string, firstMachine int, args ...string) *singleNode {
	c := newCluster(s.journal, s.cluster.machines, firstMachine, 1, s.layout.encryption)
	c.Args = append(c.Args, args...)
	s.logDirs = append(s.logDirs, c.Dir)
	s.note("%s is in %s", name, c.Dir)
	s.startNew(c)
	return &singleNode{site: s, name: name, cluster: c, node: c.all()[0]}
}

func (n *singleNode) upgrade() {
	n.site.note("upgrade %s", n.name)
	n.node.stop()
	n.node.addDataDisks()
	n.cluster.start(n.site.current, n.node)
}

func (n *singleNode) kill() change {
	return change{"kill " + n.name + ", and start it", func(*rand.Rand) error {
		n.node.kill()
		n.cluster.start(n.site.current, n.node)
		return nil
	}}
}
