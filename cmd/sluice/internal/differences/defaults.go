package differences

import (
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// ofDefaults has a row for each property whose default is not Flume's. Kinds that have the same
// one share a row. The categories are that of the components, and those of their parts.
func ofDefaults(components kinds.Category, parts ...kinds.Category) (rows []difference) {
	for _, category := range append([]kinds.Category{components}, parts...) {
		for _, k := range kinds.All(category) {
			for _, p := range k.Properties {
				if p.Flume == nil {
					continue
				}
				if category != components {
					rows = append(rows, defaultOfPart(k, p))
					continue
				}
				row := defaultOf(p)
				same := slices.IndexFunc(rows, func(d difference) bool { return d.when == row.when && d.flume == row.flume })
				if same >= 0 {
					rows[same].kinds += " " + k.Name
					continue
				}
				row.kinds = k.Name
				rows = append(rows, row)
			}
		}
	}
	return rows
}

func defaultOf(p kinds.Property) difference {
	d := difference{
		when:     fmt.Sprintf("`%s` is not set", p.Name),
		flume:    p.Flume.Would,
		sluice:   fmt.Sprintf("takes `%s`", p.Default),
		restored: true,
		at: func(c component) string {
			return only(c.Written(p.Name) == "" && (p.Needs == "" || c.Bool(p.Needs)), "type")
		},
	}
	if p.Flume.Value != "" {
		d.remedy = fmt.Sprintf("Flume's value is `%s`", p.Flume.Value)
	}
	return d
}

func defaultOfPart(k *kinds.Kind, p kinds.Property) difference {
	d := defaultOf(p)
	d.when = fmt.Sprintf("`%s` of the %s `%s` is not set", p.Name, k.Category, k.Name)
	d.at = func(c component) string {
		for _, part := range c.parts() {
			if part.Kind.Name == k.Name && part.Kind.Category == k.Category && c.Sub(part.Prefix, k).Written(p.Name) == "" {
				return part.Name
			}
		}
		return ""
	}
	return d
}
