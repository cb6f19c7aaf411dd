package top

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
)

// view is one table.
type view struct {
	name    string
	columns []column
	sortBy  string // the title of a column; "": the node's order
	empty   string
	rows    func(o *admin.Overview, filter string) []row
}

type column struct {
	title   string
	numeric bool // aligned right, and sorted with the greatest first
	minor   bool // left out on a screen that is too narrow
}

type row struct {
	cells []cell
	style style
}

// cell is raw text, which may come from a client.
type cell struct {
	text  string
	value float64
}

// columns reads titles; a leading > marks a number, and a trailing ? a minor column.
func columns(titles string) (list []column) {
	for title := range strings.FieldsSeq(titles) {
		name, numeric := strings.CutPrefix(title, ">")
		name, minor := strings.CutSuffix(name, "?")
		list = append(list, column{name, numeric, minor})
	}
	return list
}

const failuresView = "failures"

var views = []view{
	{"flows", columns("COMPONENT NODE TYPE? STATE >IN/S >OUT/S >HELD >FILL >DEAD >RESTARTS? TO?"), "", "no agents", flowRows},
	{"topics", columns("TOPIC >PARTITIONS >REPLICAS? >IN/S >BYTES/S >RECORDS? >SIZE >GROUPS? HEALTH"), "IN/S", "no topics", topicRows},
	{"groups", columns("GROUP STATE >MEMBERS >OUT/S >LAG >BEHIND TOPICS"), "LAG", "no groups", groupRows},
	{"nodes", columns("NODE STATE >LEADERS >REPLICAS >IN/S >SIZE? >FREE >DISK >CLIENTS? >AGENTS? VERSION?"), "", "no nodes", nodeRows},
	{failuresView, columns("SEVERITY WHERE REASON"), "", "nothing is failing", failureRows},
}

func flowRows(o *admin.Overview, filter string) (rows []row) {
	for _, a := range o.Agents {
		where := a.Node
		if a.Instances > 1 || a.Hosts > 0 {
			where = fmt.Sprintf("×%d", a.Instances)
		}
		for _, c := range a.Components {
			name := strings.TrimPrefix(c.Path, "agent/")
			if !strings.Contains(strings.ToLower(name), filter) {
				continue
			}
			held, fill, to := none, none, strings.Join(c.Channels, ",")
			switch c.Category {
			case "channel":
				held, to = number(c.Size), sinksOf(a, c.Name)
				if c.Capacity > 0 || c.Fill > 0 {
					fill = percent(c.Fill)
				}
			case "sink":
				if to = ""; len(c.Topics) > 0 {
					to = "topic " + c.Topics[0]
				}
			}
			rows = append(rows, row{style: styleOf(c.Condition), cells: []cell{
				text(name), text(where), text(c.Kind), text(componentState(c, a.Instances)), rate(c.InRate), rate(c.OutRate), held, fill,
				number(c.DeadLetters), number(c.Restarts), text(to),
			}})
		}
	}
	return rows
}

// componentState is the worst state, with the number of instances that are not healthy.
func componentState(c admin.ComponentState, instances int) string {
	state := string(c.State)
	switch {
	case c.Health == "error":
	case c.Paused:
		state = "PAUSED"
	case c.Blocked:
		state = "BLOCKED"
	}
	if instances > 1 && c.Unhealthy > 0 {
		state += fmt.Sprintf(" (%d)", c.Unhealthy)
	}
	return state
}

func sinksOf(a admin.AgentState, channel string) string {
	var names []string
	for _, c := range a.Components {
		if c.Category == "sink" && len(c.Channels) == 1 && c.Channels[0] == channel {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ",")
}

func topicRows(o *admin.Overview, _ string) (rows []row) {
	for _, t := range o.Topics {
		health := cmp.Or(t.Reason, string(t.Health))
		rows = append(rows, row{style: styleOf(t.Condition), cells: []cell{
			text(t.Name), number(t.PartitionCount), number(t.Replicas), rate(t.Rate), size(int64(t.ByteRate)),
			number(t.Records).unless(t.SizeUnknown), size(t.Bytes).unless(t.SizeUnknown), number(t.Groups), text(health),
		}})
	}
	return rows
}

func groupRows(o *admin.Overview, _ string) (rows []row) {
	const topicsShown = 3
	for _, g := range o.Groups {
		topics := strings.Join(g.Topics[:min(len(g.Topics), topicsShown)], ",")
		if more := len(g.Topics) - topicsShown; more > 0 {
			topics += fmt.Sprintf(" and %d more", more)
		}
		if g.Stalled {
			g.State += ", stalled"
		}
		rows = append(rows, row{style: styleOf(g.Condition), cells: []cell{
			text(g.Name), text(g.State), number(g.Members), rate(g.Rate),
			number(g.Lag).unless(g.LagUnknown), seconds(g.LagSeconds).unless(g.LagUnknown), text(topics),
		}})
	}
	return rows
}

func nodeRows(o *admin.Overview, _ string) (rows []row) {
	for _, n := range o.Nodes {
		cells := []cell{text(n.Name), text(nodeState(n)), number(n.Leaders), number(n.Replicas), none, none, none, none, none, none, none}
		if n.Reporting {
			used := none
			if n.DiskTotal > 0 {
				used = percent(1 - float64(n.DiskFree)/float64(n.DiskTotal))
			}
			copy(cells[4:], []cell{rate(n.Rate), size(n.ReplicaBytes), size(n.DiskFree), used, number(n.Connections), number(n.Agents), text(n.Version)})
		}
		rows = append(rows, row{cells, styleOf(n.Condition)})
	}
	return rows
}

func nodeState(n admin.NodeState) string {
	state := n.State
	switch {
	case !n.Up:
		state = "down"
	case !n.Reporting:
		state = "not answering"
	case n.Leaving:
		state = "leaving"
	}
	if n.Controller {
		state += ", controller"
	}
	return state
}

func failureRows(o *admin.Overview, _ string) (rows []row) {
	for _, f := range o.Failures {
		where := cmp.Or(strings.TrimSpace(f.Node+" "+f.Path), f.Subject)
		if f.Others > 0 {
			where += fmt.Sprintf(" (+%d)", f.Others)
		}
		reason, _, _ := strings.Cut(f.Reason, "\n")
		rows = append(rows, row{style: styleOf(f.Condition), cells: []cell{text(string(f.Health)), text(where), text(reason)}})
	}
	return rows
}

func styleOf(c admin.Condition) style {
	return map[string]style{"warning": warning, "error": failing}[string(c.Health)]
}

// none sorts below every number.
var none = cell{"-", -1}

func (c cell) unless(unknown bool) cell {
	if unknown {
		return none
	}
	return c
}

func text(s string) cell { return cell{text: cli.OrDash(s)} }

func number[N int | int64](n N) cell { return cell{strconv.FormatInt(int64(n), 10), float64(n)} }

func percent(fraction float64) cell { return cell{fmt.Sprintf("%.0f%%", 100*fraction), fraction} }

func rate(perSecond float64) cell {
	if perSecond > 0 && perSecond < 9.95 {
		return cell{strconv.FormatFloat(perSecond, 'f', 1, 64), perSecond}
	}
	return cell{strconv.FormatFloat(perSecond, 'f', 0, 64), perSecond}
}

func size(bytes int64) cell {
	if bytes < 1024 {
		return cell{fmt.Sprintf("%d B", bytes), float64(bytes)}
	}
	return cell{cli.BinarySize(bytes), float64(bytes)}
}

func seconds(s float64) cell {
	return cell{(time.Duration(math.Round(s)) * time.Second).String(), s}
}
