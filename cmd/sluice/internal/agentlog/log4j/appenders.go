package log4j

import (
	"cmp"
	"math"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// defaultMaxBytes is log4j's.
const defaultMaxBytes = 10 << 20

var (
	quantity    = regexp.MustCompile(`^p?t?(\d{1,12}(?:\.\d+)?) *([a-z]*)$`) // also a duration such as P7D
	datePattern = regexp.MustCompile(`%d\{([^}]*)\}`)
	quotedText  = regexp.MustCompile(`'[^']*'`)

	noUnit    = map[string]float64{"": 1}
	byteUnits = map[string]float64{"": 1, "b": 1, "k": 1 << 10, "kb": 1 << 10, "m": 1 << 20, "mb": 1 << 20, "g": 1 << 30, "gb": 1 << 30}
	dayUnits  = map[string]float64{"d": 1, "h": 1.0 / 24, "m": 1.0 / (24 * 60)}
)

// fileOf returns the file that an appender writes, if any, without its levels.
func (d *document) fileOf(a *node) (f File, ok bool) {
	name := cmp.Or(a.get("name"), a.name)
	if a.kind() == "console" || a.kind() == "async" || a.kind() == "null" {
		return f, false
	}
	path := d.expand(a.first("fileName", "ActiveFileName", "File").text())
	if path == "" {
		d.skip("appender %s, which names no file", name)
		return f, false
	}
	circular := d.version1 && strings.Contains(path, "${")
	var err error
	if f.Path, err = filepath.Abs(path); err != nil || circular {
		d.skip("appender %s, as %.200q cannot be resolved", name, path)
		return f, false
	}
	if strings.Contains(a.kind(), "rolling") {
		f.Rotation = d.rotationOf(a)
		d.skip("the names and the directory of rotated files")
	}
	d.skipExtras(a)
	return f, true
}

func (d *document) skipExtras(n *node) {
	for _, c := range n.all() {
		switch kind := c.kind(); {
		case strings.HasSuffix(kind, "layout"):
			d.skip("layouts")
		case kind == "append" && d.isFalse(c.text()), kind == "interval" && c.text() != "1":
			d.skip("%s=%s", c.name, c.text())
		case kind == "thresholdfilter" && !strings.EqualFold(c.get("onMatch"), "deny"):
		case kind == "filter" && c.first("ThresholdFilter") != nil:
			d.skipExtras(c)
		case strings.HasSuffix(kind, "filter"), kind == "onstartuptriggeringpolicy", kind == "filepermissions":
			d.skip("%s", cmp.Or(c.get("type"), c.name))
		default:
			d.skipExtras(c)
		}
	}
}

func (d *document) rotationOf(a *node) (r Rotation) {
	pattern := d.expand(a.first("filePattern", "FileNamePattern").text())
	r.Compress = strings.HasSuffix(pattern, ".gz") || strings.HasSuffix(pattern, ".zip")
	r.Period = d.periodOf(a, pattern)
	r.MaxBytes = d.number(a.first("MaxFileSize", "size"), byteUnits)
	if r.Period == "" || a.first("SizeBasedTriggeringPolicy") != nil {
		r.MaxBytes = cmp.Or(r.MaxBytes, defaultMaxBytes)
	}
	r.MaxDays = int(d.number(a.first("IfLastModified").child("age"), dayUnits))
	r.MaxFiles = int(d.maxFiles(a, pattern, r))
	return r
}

func (d *document) maxFiles(a *node, pattern string, r Rotation) int64 {
	if count := d.number(a.first("IfAccumulatedFileCount").child("exceeds"), noUnit); count > 0 {
		return count
	}
	if total := d.number(a.first("IfAccumulatedFileSize").child("exceeds"), byteUnits); total > 0 {
		count := max(total/cmp.Or(r.MaxBytes, defaultMaxBytes), 1)
		d.skip("IfAccumulatedFileSize, which is taken as %d files", count)
		return count
	}
	dated := strings.Contains(pattern, "%d")
	count := a.first("MaxBackupIndex", "maxIndex", "max")
	switch {
	case dated && r.MaxDays > 0: // max is for the files of one date
		return 0
	case count != nil:
		return max(d.number(count, noUnit), 1)
	case dated, r.Period != "":
		return 0
	case pattern == "":
		return 1 // log4j 1's default
	}
	return 7 // log4j 2's
}

func (d *document) periodOf(a *node, pattern string) Period {
	if cron := a.first("CronTriggeringPolicy"); cron != nil {
		schedule := d.expand(cron.get("schedule"))
		if strings.HasPrefix(schedule, "0 0 * * * ") {
			return Hourly
		}
		if !strings.HasPrefix(schedule, "0 0 0 * * ") {
			d.skip("schedule %q, which is taken as midnight", schedule)
		}
		return Daily
	}
	if !strings.Contains(a.kind(), "daily") && !strings.Contains(pattern, "%d") {
		return ""
	}
	letters := d.expand(a.get("DatePattern"))
	for _, match := range datePattern.FindAllStringSubmatch(pattern, -1) {
		letters += match[1]
	}
	switch letters = quotedText.ReplaceAllString(letters, ""); {
	case a.child("filePattern") != nil && a.first("TimeBasedTriggeringPolicy") == nil:
		return "" // the date only names the files
	case strings.Contains(letters, "m"):
		return EveryMinute
	case strings.ContainsAny(letters, "Hh"):
		return Hourly
	case strings.Contains(letters, "M") && !strings.Contains(letters, "d"):
		return Monthly
	case strings.ContainsAny(letters, "wWa"):
		d.skip("date pattern %q, which is taken as daily", letters)
	}
	return Daily
}

// number reads a setting with one of units, rounded up. It returns 0 for one that is missing or invalid.
func (d *document) number(n *node, units map[string]float64) int64 {
	if n == nil {
		return 0
	}
	match := quantity.FindStringSubmatch(strings.ToLower(d.expand(n.text())))
	if match == nil || units[match[2]] == 0 {
		d.skip("%s=%.40q", n.name, n.text())
		return 0
	}
	value, _ := strconv.ParseFloat(match[1], 64) // quantity has checked it
	return int64(min(math.Ceil(value*units[match[2]]), 1<<60))
}
