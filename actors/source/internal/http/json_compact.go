package http

import "github.com/sluicehq/sluice/internal/encoding/jsonscan"

// compactEvent reads {"headers":{"k":"v",…},"body":"…"} as most encoders write it, without
// white space or escapes. If ok is false, it leaves j.at on the { or the comma after which
// object must go on, with the headers read so far in j.headers.
func (j *jsonEvents) compactEvent() (body piece, ok bool) {
	const beforeHeaders, beforeBody = `{"headers":{`, `},"body":"`
	headers := j.headers
	j.headers = j.headers[:0]
	j.findEscape(j.at)
	b, at := j.b[:j.escape], j.at+len(beforeHeaders)
	if at >= len(b) || string(b[j.at:at]) != beforeHeaders {
		return piece{}, false
	}
	// Only the names of the event before are taken: they are distinct and not too many.
	for i := range headers {
		h := &headers[i]
		if i > 0 {
			if at == len(b) || b[at] != ',' {
				return piece{}, false
			}
			at++
		}
		end := jsonscan.NextQuote(b, at+1)
		if h.start = end + len(`":"`); h.start > len(b) || b[at] != '"' || string(b[end:h.start]) != `":"` || string(b[at+1:end]) != h.name {
			return piece{}, false
		}
		if h.end = jsonscan.NextQuote(b, h.start); h.end == len(b) {
			return piece{}, false
		}
		at = h.end + 1
	}
	start := at + len(beforeBody)
	if start > len(b) || string(b[at:start]) != beforeBody {
		return piece{}, false
	}
	j.headers, j.at = headers, at+1
	end := jsonscan.NextQuote(b, start)
	if end+1 >= len(b) || b[end+1] != '}' {
		return piece{}, false
	}
	j.at = end + 2
	return piece{start, end}, true
}
