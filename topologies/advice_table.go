package topologies

import "strings"

// infersColumns reports whether c is a sink that makes a table of plain JSON.
func (c *Component) infersColumns() bool {
	s := c.Settings.Afresh()
	input := strings.ToLower(strings.TrimSpace(s.String("serializer.input")))
	return strings.EqualFold(strings.TrimSpace(s.String("serializer")), "parquet") &&
		(input == "" || input == "json") && !s.Has("serializer.schema") && !s.Has("serializer.schemaFile")
}

// sharedTable warns if several nodes each choose the columns of one table.
func (v *validator) sharedTable(a *Agent, c *Component, who string) {
	placed, target := a.Placed(), strings.TrimSpace(c.Settings.String("hdfs.path"))
	isPerNode := strings.HasPrefix(target, "file:") || strings.Contains(target, "%[")
	if c.infersColumns() && (placed.Every || placed.Instances > 1) && !isPerNode {
		v.add("SL0353", Warning, c.place("serializer"), 0, "%s runs on several nodes, and each chooses the types of the table's columns by itself", who).
			Hint = "write to a topic and let one sink read it, or set serializer.schemaFile"
	}
}
