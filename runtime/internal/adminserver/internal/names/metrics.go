package names

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// Gatherer returns the series of all without those of hidden groups and partitions. Those of whole
// hidden topics are summed under the topic other, so that alerts on offline partitions still fire.
func (f *Filter) Gatherer(all prometheus.Gatherer, other string) prometheus.Gatherer {
	if f == nil {
		return all
	}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := all.Gather()
		for _, family := range families {
			if family.GetName() != "sluice_java_counter" { // its group is one of Flume's counters
				family.Metric = f.series(family.Metric, other)
			}
		}
		return slices.DeleteFunc(families, func(family *dto.MetricFamily) bool { return len(family.Metric) == 0 }), err
	})
}

func (f *Filter) series(all []*dto.Metric, other string) (kept []*dto.Metric) {
	sums := map[string]*dto.Metric{} // by labels
	for _, m := range all {
		topic, group := labelOf(m, "topic"), labelOf(m, "group")
		switch {
		case group != "" && !f.Group(group):
		case topic == "" || topic != other && f.Topic(topic):
			kept = append(kept, m)
		case topic != other && (group != "" || labelOf(m, "partition") != ""): // offsets and ages have no sum
		default:
			key := relabel(m, other)
			if sum := sums[key]; sum != nil {
				add(sum, m)
				continue
			}
			sums[key] = m
			kept = append(kept, m)
		}
	}
	return kept
}

func labelOf(m *dto.Metric, name string) string {
	for _, label := range m.Label {
		if label.GetName() == name {
			return label.GetValue()
		}
	}
	return ""
}

// relabel gives m another topic, and returns the values of its labels.
func relabel(m *dto.Metric, topic string) string {
	m.Label = slices.Clone(m.Label) // collectors may share them
	var values []string
	for i, label := range m.Label {
		if label.GetName() == "topic" {
			m.Label[i] = &dto.LabelPair{Name: label.Name, Value: &topic}
		}
		values = append(values, m.Label[i].GetValue())
	}
	return strings.Join(values, "\x00")
}

func add(sum, m *dto.Metric) {
	switch {
	case sum.Gauge != nil:
		sum.Gauge = &dto.Gauge{Value: new(sum.Gauge.GetValue() + m.Gauge.GetValue())}
	case sum.Counter != nil:
		sum.Counter = &dto.Counter{Value: new(sum.Counter.GetValue() + m.Counter.GetValue())}
	case sum.Untyped != nil:
		sum.Untyped = &dto.Untyped{Value: new(sum.Untyped.GetValue() + m.Untyped.GetValue())}
	}
}
