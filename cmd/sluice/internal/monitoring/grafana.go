package monitoring

import (
	"bytes"
	"encoding/json"
	"strings"
)

type object = map[string]any

// Sizes in Grafana's grid.
const (
	gridWidth               = 24
	graphWidth, graphHeight = 8, 8
	alarmWidth, alarmHeight = 4, 4
)

var (
	datasource = object{"type": "prometheus", "uid": "${datasource}"}
	expand     = strings.NewReplacer("@", `job="$job", node=~"$node"`, "}~", "}[$__rate_interval]")
)

// Dashboard returns a Grafana dashboard, to import or provision.
func Dashboard() ([]byte, error) {
	var g grid
	for _, s := range sections {
		g.place(object{"type": "row", "title": s.title, "collapsed": false, "panels": []any{}}, gridWidth, 1)
		for _, p := range s.panels {
			if p.alarm {
				g.place(p.stat(), alarmWidth, alarmHeight)
			} else {
				g.place(p.timeSeries(), graphWidth, graphHeight)
			}
		}
	}
	node := variable("node", "Node", `label_values(sluice_ready{job="$job"}, node)`)
	node["multi"], node["includeAll"], node["allValue"], node["current"] = true, true, ".+", object{"text": "All", "value": "$__all"}
	var out bytes.Buffer
	e := json.NewEncoder(&out)
	e.SetIndent("", "  ")
	e.SetEscapeHTML(false)
	err := e.Encode(object{
		"uid": "sluice", "title": "sluice", "description": "From sluice generate grafana.", "tags": []string{"sluice"},
		"schemaVersion": 39, "editable": true, "graphTooltip": 1, "refresh": "30s", "time": object{"from": "now-1h", "to": "now"},
		"templating": object{"list": []object{
			{"type": "datasource", "name": "datasource", "label": "Data source", "query": "prometheus"},
			variable("job", "Cluster (job)", "label_values(sluice_build_info, job)"), node,
		}},
		"panels": g.panels,
	})
	return out.Bytes(), err
}

func variable(name, label, query string) object {
	const onTimeRangeChange, alphabetical = 2, 1
	return object{"type": "query", "name": name, "label": label, "datasource": datasource, "query": query, "refresh": onTimeRangeChange, "sort": alphabetical}
}

// grid lays panels out from left to right.
type grid struct {
	panels       []object
	x, y, bottom int
}

func (g *grid) place(p object, width, height int) {
	if g.x+width > gridWidth {
		g.x, g.y = 0, g.bottom
	}
	p["id"], p["gridPos"] = len(g.panels)+1, object{"x": g.x, "y": g.y, "w": width, "h": height}
	g.panels, g.x, g.bottom = append(g.panels, p), g.x+width, max(g.bottom, g.y+height)
}

func (p panel) render(kind string, fields, options object) object {
	var targets []object
	for i, q := range p.queries {
		targets = append(targets, object{
			"refId": string(rune('A' + i)), "datasource": datasource, "expr": expand.Replace(q.expr), "legendFormat": q.legend, "instant": p.alarm, "range": !p.alarm,
		})
	}
	fields["unit"] = p.unit
	return object{
		"type": kind, "title": p.title, "description": p.description, "datasource": datasource, "targets": targets,
		"fieldConfig": object{"defaults": fields, "overrides": []any{}}, "options": options,
	}
}

func (p panel) stat() object {
	steps := []object{{"color": "green", "value": nil}, {"color": "red", "value": 1}}
	return p.render("stat", object{"noValue": "-", "thresholds": object{"mode": "absolute", "steps": steps}},
		object{"colorMode": "value", "graphMode": "none", "reduceOptions": object{"calcs": []string{"lastNotNull"}}})
}

func (p panel) timeSeries() object {
	return p.render("timeseries", object{"min": 0, "custom": object{"fillOpacity": 8, "showPoints": "never"}},
		object{"legend": object{"showLegend": true, "displayMode": "list", "placement": "bottom"}, "tooltip": object{"mode": "multi", "sort": "desc"}})
}
