//go:build compat

package compat

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"image"
	"image/draw"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// A sequence has one step on each line:
//
//	SENDER METHOD PATH [+Header:value ...] [BODY]   a request; see workshop.send for the senders
//	run WORDS                                       a command
//	SENDER UPLOAD PATH NAME [FIELD VALUE ...]       a form with a PNG
//	SENDER EVENTS BODY                              POST /prompt, and the WebSocket's events until the job ends
//	charges                                         the credentials that paid nodes have received
//	wait                                            until no job is waiting or running
//	restart                                         stop the agents and start them again
//	let NAME TEXT                                   a variable, which later steps name as {NAME}
//	since FORMAT                                    the rest needs a release with this data format
//	# TOPIC                                         names the following steps in findings
//
// Today's build must refuse a step that starts with "!", and accept any other, so that no step passes by failing
// twice. A step can end with "=> NAME=PATH ...", which keeps fields of the reply as variables, or the whole reply
// for the path ".". Before that, "-> PATH ..." compares only those fields, and "-> none" only the status.
type sequence struct {
	t            *testing.T
	name, topic  string
	old, current *workshop
	values       *comparison
	steps        int
}

func newSequence(t *testing.T, name string, old, current *workshop) *sequence {
	return &sequence{t: t, name: name, old: old, current: current, values: newComparison()}
}

func (s *sequence) run(script string) {
	defer func() { s.t.Logf("compared %d steps and %d values", s.steps, s.values.count) }()
	for line := range strings.Lines(script) {
		line = strings.TrimSpace(line)
		word, rest, _ := strings.Cut(line, " ")
		switch word {
		case "":
		case "#":
			s.topic = rest
		case "since":
			format, err := strconv.Atoi(rest)
			if must(s.t, err); s.old.release.format < format {
				return
			}
		case "let", "wait", "restart":
			s.old.prepare(word, rest)
			s.current.prepare(word, rest)
		default:
			s.step(line)
		}
	}
}

func (w *workshop) prepare(word, rest string) {
	switch word {
	case "let":
		name, value, _ := strings.Cut(rest, " ")
		w.vars[name] = w.expand(value)
	case "restart":
		w.agent.Stop(w.t)
		w.start("state", "")
	case "wait":
		w.until("every job has ended", func() bool {
			counts := w.send("anonymous", "GET /api/queue/status", "").json()
			return text(counts, "waiting") == "0" && text(counts, "running") == "0"
		})
	}
}

// step compares one step's replies. Posters, descriptions and forecasts follow in the background, so a read is
// repeated until the replies agree. A difference therefore takes long to report, but only the first.
func (s *sequence) step(line string) {
	line, refused := strings.CutPrefix(line, "! ")
	line, keep, _ := strings.Cut(line, " => ")
	line, only, _ := strings.Cut(line, " -> ")
	deadline := time.Now().Add(time.Minute)
	if s.t.Failed() {
		deadline = time.Now().Add(time.Second)
	}
	s.steps++
	for {
		was, now := s.old.perform(line), s.current.perform(line)
		trial := s.values.clone()
		var findings []string
		if failed := now.status >= 400 || now.header == nil && now.status != 0; failed != refused {
			findings = append(findings, fmt.Sprintf("returned %d, against the sequence: %.300s%.300s", now.status, now.body, now.stderr))
		}
		findings = append(findings, trial.replies(was, now, strings.Fields(only))...)
		for i, finding := range findings {
			findings[i] = fmt.Sprintf("%s, %s: %.100s: %s", s.name, s.topic, line, finding)
		}
		findings = slices.DeleteFunc(findings, s.old.release.accepts)
		missing := slices.Concat(s.old.keepAll(keep, was), s.current.keepAll(keep, now))
		if len(findings)+len(missing) > 0 && strings.Contains(line, " GET ") && time.Now().Before(deadline) {
			time.Sleep(100 * time.Millisecond)
			continue
		}
		s.values = trial
		for _, finding := range findings {
			s.t.Error(finding)
		}
		if len(missing) > 0 {
			s.t.Fatalf("%s: %s", line, missing)
		}
		return
	}
}

// keepAll sets the variables of "NAME=PATH ...", and describes the fields that are missing.
func (w *workshop) keepAll(keep string, got reply) (missing []string) {
	for pair := range strings.FieldsSeq(keep) {
		name, at, _ := strings.Cut(pair, "=")
		value := text(got.json(), at)
		if at == "." {
			value = string(got.body)
		}
		if w.vars[name] = value; value == "" {
			missing = append(missing, fmt.Sprintf("%s has no .%s in %d %.600s", w.binary, at, got.status, got.body))
		}
	}
	return missing
}

func (w *workshop) perform(line string) reply {
	w.t.Helper()
	sender, rest, _ := strings.Cut(line, " ")
	method, rest, _ := strings.Cut(rest, " ")
	target, body, _ := strings.Cut(rest, " ")
	switch {
	case sender == "run":
		w.try(line[len("run "):])
		return w.replies[line[len("run "):]]
	case sender == "charges":
		resp, err := http.Get(w.comfyUI + "/charges")
		must(w.t, err)
		raw, err := io.ReadAll(resp.Body)
		must(w.t, errors.Join(err, resp.Body.Close()))
		return reply{body: raw}
	case method == "UPLOAD":
		fields, part := strings.Fields(body), "image"
		if strings.HasSuffix(target, "/assets") {
			part = "file"
		}
		form, contentType := w.imageForm(part, fields[0], fields[1:]...)
		return w.send(sender, "POST "+target, form, "Content-Type", contentType)
	case method == "EVENTS":
		return w.events(sender, w.expand(rest))
	}
	var header []string
	for strings.HasPrefix(body, "+") {
		var one string
		one, body, _ = strings.Cut(body[1:], " ")
		name, value, _ := strings.Cut(one, ":")
		header = append(header, name, w.expand(value))
	}
	return w.send(sender, method+" "+target, w.expand(body), header...)
}

// events returns a job's events, without those whose number depends on timing.
func (w *workshop) events(user, body string) reply {
	client := w.agent.Client("user001")
	client.Base, client.User, client.Pass = w.agent.URL, user, w.vars[user+"-password"]
	socket := client.Socket(w.t, text(decode([]byte(body)), "client_id"))
	_, err := socket.Next(patience) // The first status shows that the socket is subscribed.
	must(w.t, err)
	var events []any
	for _, m := range socket.UntilEnd(w.t, text(w.call(user, "POST /prompt", body), "prompt_id"), patience) {
		if slices.Contains([]string{"execution_start", "executed", "execution_success", "execution_error"}, m.Type) {
			events = append(events, map[string]any{"type": m.Type, "data": m.Data})
		}
	}
	must(w.t, socket.Close())
	return reply{body: []byte(w.encode(events))}
}

// comparedHeaders are those that programs act on.
var comparedHeaders = strings.Fields("Content-Disposition Content-Range Accept-Ranges Location Allow WWW-Authenticate")

// document describes a reply as JSON. Pages and the sentences of refusals have no content.
func (r reply) document() any {
	headers := map[string]any{}
	for _, name := range comparedHeaders {
		if value := r.header.Get(name); value != "" {
			headers[name] = value
		}
	}
	var body any
	switch {
	case r.mediaType == "application/zip":
		body = describeZIP(r.body)
	case strings.HasPrefix(r.mediaType, "image/") && r.status == http.StatusOK:
		body = describeImage(r.body)
	case r.mediaType == "text/html" || strings.HasPrefix(r.mediaType, "video/"):
	case json.Valid(r.body):
		body = r.json()
	case r.status < 300:
		body = lines(r.body)
	}
	return map[string]any{"media_type": r.mediaType, "headers": headers, "body": body}
}

func lines(raw []byte) (all []any) {
	for line := range strings.Lines(string(raw)) {
		all = append(all, line)
	}
	return all
}

// describeZIP has each file's name, and the content of the timelines.
func describeZIP(raw []byte) any {
	archive, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		return err.Error()
	}
	files := map[string]any{}
	for _, f := range archive.File {
		files[f.Name] = true
		if kind := path.Ext(f.Name); kind == ".edl" || kind == ".otio" {
			content, err := fs.ReadFile(archive, f.Name)
			if files[f.Name] = decode(content); kind == ".edl" || err != nil {
				files[f.Name] = lines(content)
			}
		}
	}
	return files
}

// describeImage has the size and a checksum of the pixels, because a file's metadata includes generated IDs.
func describeImage(raw []byte) any {
	picture, format, err := image.Decode(bytes.NewReader(raw))
	if err != nil {
		return "an image in another format"
	}
	pixels := image.NewRGBA(picture.Bounds())
	draw.Draw(pixels, pixels.Rect, picture, pixels.Rect.Min, draw.Src)
	return fmt.Sprintf("%s %v pixels %06x", format, pixels.Rect.Size(), crc32.ChecksumIEEE(pixels.Pix)>>8)
}

var (
	// uncomparedFields are sentences, which may be reworded, and measurements, which depend on the machine.
	uncomparedFields = slices.Concat(measuredFields, strings.Fields(`
		message details advice failures.reason estimate.note estimate.starts_at estimate.ready_at body.expected body.used users.disk`))

	// generated matches IDs and checksums. Each must stand for the same one throughout a sequence.
	generated = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{10,}|[A-Z2-7]{10,}`)
	// variableText matches times and the agent's own address.
	variableText = regexp.MustCompile(`\d{4}-\d\d-\d\d([T ]\d\d[:.]\d\d([:.][\d.]+)?Z?)?|\b1\d{12}\b|127\.0\.0\.1:\d+`)
)

// comparison compares the values of a sequence's replies. Objects may gain fields that the release doesn't have.
type comparison struct {
	newID, oldID map[string]string
	fields       map[string]bool // that the release has returned, as PARENT.NAME
	count        int
	findings     []string
}

func newComparison() *comparison {
	return &comparison{newID: map[string]string{}, oldID: map[string]string{}, fields: map[string]bool{}}
}

func (c *comparison) clone() *comparison {
	return &comparison{newID: maps.Clone(c.newID), oldID: maps.Clone(c.oldID), fields: maps.Clone(c.fields), count: c.count}
}

// replies returns the differences between two replies, or between only some fields of their bodies.
func (c *comparison) replies(was, now reply, only []string) []string {
	if c.count++; was.status != now.status {
		return []string{fmt.Sprintf("returned %d, was %d: %.200s%.200s", now.status, was.status, now.body, now.stderr)}
	}
	if len(only) == 0 {
		c.compare("", "", was.document(), now.document())
	}
	for _, at := range only {
		if at != "none" {
			c.compare(".body."+at, at, field(was.json(), at), field(now.json(), at))
		}
	}
	return c.findings
}

func (c *comparison) differ(at string, was, now any) {
	c.findings = append(c.findings, fmt.Sprintf("%s is %.150s, was %.150s", at, fmt.Sprint(now), fmt.Sprint(was)))
}

func (c *comparison) compare(at, parent string, was, now any) {
	if jsonType(was) != jsonType(now) {
		c.differ(at, was, now)
		return
	}
	switch was := was.(type) {
	case map[string]any:
		c.compareObjects(at, parent, was, object(now))
	case []any:
		if len(was) != len(list(now)) {
			c.findings = append(c.findings, fmt.Sprintf("%s has %d elements, had %d", at, len(list(now)), len(was)))
			return
		}
		for i := range was {
			c.compare(fmt.Sprintf("%s.%d", at, i), parent, was[i], list(now)[i])
		}
	case string:
		if c.count++; !c.sameText(was, fmt.Sprint(now)) {
			c.differ(at, was, now)
		}
	default:
		if c.count++; was != now && (!isTime(was) || !isTime(now)) {
			c.differ(at, was, now)
		}
	}
}

func (c *comparison) compareObjects(at, parent string, was, now map[string]any) {
	added := maps.Clone(now)
	for _, key := range slices.Sorted(maps.Keys(was)) {
		newKey := c.matchKey(key, was[key], added)
		delete(added, newKey)
		if c.fields[parent+"."+key] = true; !isUncompared(parent, key) {
			c.compare(at+"."+key, key, was[key], now[newKey])
		}
	}
	for _, key := range slices.Sorted(maps.Keys(added)) {
		// A field that the release only omits here, such as a flag that is false, is no addition.
		if (c.fields[parent+"."+key] || generated.MatchString(key)) && !isUncompared(parent, key) {
			c.compare(at+"."+key, key, nil, added[key])
		}
	}
}

// matchKey finds the counterpart of a key, which may have IDs or times. Among several, the value decides.
func (c *comparison) matchKey(key string, value any, candidates map[string]any) string {
	if !generated.MatchString(key) {
		return key
	}
	match := key
	for _, candidate := range slices.Sorted(maps.Keys(candidates)) {
		if trial := c.clone(); trial.sameText(key, candidate) {
			match = candidate
			if trial.compare("", key, value, candidates[candidate]); len(trial.findings) == 0 {
				break
			}
		}
	}
	return match
}

func isUncompared(parent, key string) bool {
	return slices.Contains(uncomparedFields, key) || slices.Contains(uncomparedFields, parent+"."+key)
}

// isTime reports whether a number is a time since 2017, in seconds or less.
func isTime(v any) bool {
	n, err := strconv.ParseFloat(fmt.Sprint(v), 64)
	return err == nil && n > 1.5e9
}

func (c *comparison) sameText(was, now string) bool {
	was, now = variableText.ReplaceAllString(was, "*"), variableText.ReplaceAllString(now, "*")
	if generated.ReplaceAllString(was, "ID") != generated.ReplaceAllString(now, "ID") {
		return false
	}
	oldIDs, newIDs := generated.FindAllString(was, -1), generated.FindAllString(now, -1)
	for i := range min(len(oldIDs), len(newIDs)) {
		old, id := oldIDs[i], newIDs[i]
		if cmp.Or(c.newID[old], id) != id || cmp.Or(c.oldID[id], old) != old {
			return false
		}
		c.newID[old], c.oldID[id] = id, old
	}
	return true
}

// TestValueComparison checks that the comparison ignores only what differs between two runs of one build.
func TestValueComparison(t *testing.T) {
	const was = `{"takes":[{"id":"aaaaaaaaaaaa","n":1,"draft":true,"at":1800000000000},{"id":"bbbbbbbbbbbb","of":"aaaaaaaaaaaa"}],"message":"a"}`
	same := strings.NewReplacer("aaaaaaaaaaaa", "cccccccccccc", "1800", "1801", `"message":"a"`, `"message":"b","new":1`).Replace(was)
	for _, c := range []struct {
		from, to string
		want     int
	}{
		{"", "", 0},
		{`"n":1`, `"n":2`, 1},
		{`"n":1`, `"n":"1"`, 1},
		{`"n":1,`, ``, 1},
		{`1801000000000`, `0`, 1},
		{`"of":"cccccccccccc"`, `"of":"bbbbbbbbbbbb"`, 1},
		{`"of"`, `"draft":true,"of"`, 1},
		{`}],`, `},{}],`, 1},
	} {
		now := strings.Replace(same, c.from, c.to, 1)
		if got := newComparison().replies(reply{body: []byte(was)}, reply{body: []byte(now)}, nil); len(got) != c.want {
			t.Errorf("%s has the differences %q, want %d", now, got, c.want)
		}
	}
}
