package topologies

// jdbcChannel warns that a backlog in Derby stays behind.
func (v *validator) jdbcChannel(c *Component) {
	if c.Kind == nil || c.Kind.Name != "jdbc" {
		return
	}
	f := v.add("SL0571", Warning, c.place("type"), 0, "channel %q runs as a file channel; events that Flume left in Derby are not read", c.Name)
	f.Hint = "drain the channel under Flume first; type = file ends this warning"
}
