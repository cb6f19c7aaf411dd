package harness

import (
	"bufio"
	"net/http"
	"strconv"
	"strings"
)

// PeerMetric sums the node's samples of a metric that have the label.
func (m *Member) PeerMetric(name, label string) (sum float64) {
	for line := range strings.Lines(m.Is().Get("/metrics")) {
		if strings.HasPrefix(line, name+"{") && strings.Contains(line, label) {
			value, _ := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
			sum += value
		}
	}
	return sum
}

// DirectPeers is to how many nodes this one has a direct connection.
func (m *Member) DirectPeers() int { return int(m.PeerMetric("sluice_peer_line", "")) }

// Metrics are the lines of the node's metrics that hold a text.
func (m *Member) Metrics(with string) (lines []string) {
	m.C.T.Helper()
	resp, err := http.Get("http://" + m.HTTP + "/metrics")
	if err != nil {
		m.C.T.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	for all := bufio.NewScanner(resp.Body); all.Scan(); {
		if strings.Contains(all.Text(), with) {
			lines = append(lines, all.Text())
		}
	}
	return lines
}

// SumOfMetric adds the samples whose lines have all the words. Without any it is -1.
func SumOfMetric(n *Node, words ...string) float64 { return SumOfSamples(n.Get("/metrics"), words...) }

func SumOfSamples(metrics string, words ...string) float64 {
	sum := -1.0
lines:
	for line := range strings.Lines(metrics) {
		for _, w := range words {
			if !strings.Contains(line, w) {
				continue lines
			}
		}
		if v, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64); err == nil {
			sum = max(sum, 0) + v
		}
	}
	return sum
}
