package transport

import "github.com/sluicehq/sluice/runtime/transport/internal/paths"

// A hello lists its sender's links among the nodes that it hears, under ids that no node has.
// Id 0 says that they are listed. A node that is heard has a link
// that relays, unless an entry with its id negated gives the lanes on which it is received.

// appendLinks adds those entries to the nodes that are heard.
func appendLinks(hears []heard, links []paths.Link) []heard {
	exceptions := map[int32]paths.Lanes{}
	for _, h := range hears {
		exceptions[h.node] = 0
	}
	for _, link := range links {
		if _, isHeard := exceptions[link.Node]; isHeard && link.Relays {
			delete(exceptions, link.Node)
		} else {
			exceptions[link.Node] = link.Receives
		}
	}
	for node, receives := range exceptions {
		hears = append(hears, heard{node: -node, lanes: uint8(receives)})
	}
	return append(hears, heard{})
}

// readLinks is the reverse of appendLinks.
func readLinks(hears []heard) (links []paths.Link) {
	excepted := map[int32]bool{}
	for _, h := range hears {
		if h.node < 0 {
			excepted[-h.node] = true
			links = append(links, paths.Link{Node: -h.node, Receives: paths.Lanes(h.lanes)})
		}
	}
	for _, h := range hears {
		if h.node > 0 && h.lanes <= lanesOpen && !excepted[h.node] {
			links = append(links, paths.Link{Node: h.node, Receives: paths.All, Relays: true})
		}
	}
	return links
}
