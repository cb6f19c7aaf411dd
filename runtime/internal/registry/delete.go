package registry

func (c *call) deleteSubject() (any, error) {
	versions, permanent := c.subjects[c.subject], c.flag("permanent")
	switch remaining := live(versions); {
	case len(versions) == 0:
		return nil, c.errNoSubject()
	case permanent && len(remaining) > 0:
		return nil, Refuse(subjectNotDeleted, "Subject '%s' must be soft-deleted before it is deleted permanently", c.subject)
	case permanent:
		c.erase(versions...)
	case len(remaining) == 0:
		return nil, Refuse(subjectDeleted, "Subject '%s' is soft-deleted already; permanent=true deletes it for good", c.subject)
	default:
		versions = remaining
		c.write(key{Type: deleteSubjectKey, Subject: c.subject}.with(config{"subject": c.subject, "version": last(versions).Version}))
		c.dropSettings()
	}
	return numbers(versions), c.deletable(versions...)
}

func (c *call) deleteVersion() (any, error) {
	versions, permanent := c.subjects[c.subject], c.flag("permanent")
	if c.wantsLatest() && !permanent {
		versions = live(versions)
	}
	e, err := c.version(versions)
	switch {
	case err != nil:
		return nil, err
	case permanent && !e.Deleted:
		return nil, Refuse(versionNotDeleted, "Version %d of '%s' must be soft-deleted before it is deleted permanently", e.Version, c.subject)
	case permanent:
		c.erase(e)
	case e.Deleted:
		return nil, Refuse(versionDeleted, "Version %d of '%s' is soft-deleted already; permanent=true deletes it for good", e.Version, c.subject)
	default:
		deleted := *e
		deleted.Deleted = true
		if c.write(deleted.record()); len(live(versions)) == 1 {
			c.dropSettings()
		}
	}
	return e.Version, c.deletable(e)
}

// deletable keeps what a soft-deleted schema references, since its id still decodes.
func (c *call) deletable(versions ...*entry) error {
	for _, e := range versions {
		if ids := c.referrers(e, c.flag("permanent")); len(ids) > 0 {
			return Refuse(referenced, "Version %d of '%s' is referenced by schema %d; delete that first", e.Version, e.Subject, ids[0])
		}
	}
	return c.writable()
}

// erase also stores the highest id, of which compaction may leave no other trace.
func (c *call) erase(versions ...*entry) {
	c.write(c.ids.record())
	for _, e := range versions {
		c.write(e.key().with(nil))
	}
}

// dropSettings follows the deletion of a subject's last version.
func (c *call) dropSettings() {
	if c.configs[c.subject] != nil {
		c.write(c.setting(configKey, nil))
	}
	if c.modes[c.subject] != "" {
		c.write(c.setting(modeKey, nil))
	}
}
