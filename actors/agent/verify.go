package agent

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Verify tries the remote target of c, a component of a, without moving an event. It says
// what that has shown and what it has not. The error is errors.ErrUnsupported if c has none.
func (k Kinds) Verify(ctx context.Context, a *topologies.Agent, c *topologies.Component) (checked, unchecked string, err error) {
	c = new(*c)
	c.Settings = c.SettingsWithGroup()
	switch {
	case c.Kind == nil:
	case c.Kind.Category == kinds.Source:
		return k.Sources.Verify(ctx, a.Name, c, a.Compat)
	case c.Kind.Category == kinds.Sink:
		return k.Sinks.Verify(ctx, a.Name, c, a.Compat)
	case isKafka(c):
		return verifyKafkaChannel(ctx, a, c)
	}
	return "", "", errors.ErrUnsupported
}

// verifyKafkaChannel tries the sides that the agent uses: each has its own credentials.
func verifyKafkaChannel(ctx context.Context, a *topologies.Agent, c *topologies.Component) (checked, unchecked string, err error) {
	remote, err := channel.NewRemote(c.Settings.Afresh(), nil, slog.New(slog.DiscardHandler))
	if err != nil {
		return "", "", err
	}
	uses := func(other topologies.Component) bool { return slices.Contains(other.Channels, c.Name) }
	var shown, open []string
	for _, side := range []struct {
		users []topologies.Component
		write bool
	}{{a.Sources, true}, {a.Sinks, false}} {
		if !slices.ContainsFunc(side.users, uses) {
			continue
		}
		if checked, unchecked, err = remote.Verify(ctx, side.write); err != nil {
			return "", "", err
		}
		shown, open = addPhrases(shown, checked), addPhrases(open, unchecked)
	}
	if shown == nil {
		return "", "", errors.ErrUnsupported
	}
	return strings.Join(shown, ", "), strings.Join(open, ", "), nil
}

// addPhrases appends those of the comma-separated phrases that list lacks.
func addPhrases(list []string, phrases string) []string {
	for phrase := range strings.SplitSeq(phrases, ", ") {
		if !slices.Contains(list, phrase) {
			list = append(list, phrase)
		}
	}
	return list
}
