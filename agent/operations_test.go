package agent_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/race"
)

func TestOperationsAreWellFormed(t *testing.T) {
	r := start(t, dev(t, t.TempDir()))
	table, names, addresses := r.agent.Operations(), map[string]bool{}, map[string]bool{}
	shared := map[string]any{"POST /api/do": status.Action{}, "POST /api/plan": status.Order{}, "POST /api/models": status.ModelAction{}}
	for _, op := range table {
		address := op.Route + " " + op.Verb
		if names[op.Name] || addresses[address] || !regexp.MustCompile(`^[a-z-]+(\.[a-z-]+)+$`).MatchString(op.Name) {
			t.Errorf("%s at %s is declared twice, or is not named like feature.action", op.Name, address)
		}
		names[op.Name], addresses[address] = true, true
		if !regexp.MustCompile(`^[A-Z].*\.$`).MatchString(op.Summary) {
			t.Errorf("the summary of %s is not a sentence: %q", op.Name, op.Summary)
		}
		for _, command := range op.Log {
			if len(state.AuditWords(command.Kind())) == 0 {
				t.Errorf("%s declares %T, which leaves no entry in the activity log", op.Name, command)
			}
		}
		for _, name := range op.Required {
			if !op.Reads(name) && !slices.ContainsFunc(reflect.VisibleFields(op.Request), func(f reflect.StructField) bool { return f.Tag.Get("query") == name }) {
				t.Errorf("%s needs %q, which it doesn't read", op.Name, name)
			}
		}
		for _, f := range reflect.VisibleFields(op.Request) {
			same := func(s reflect.StructField) bool { return api.JSONName(s) == api.JSONName(f) && s.Type == f.Type }
			if body := shared[op.Route]; body != nil && !f.Anonymous && api.JSONName(f) != "-" && !slices.ContainsFunc(reflect.VisibleFields(reflect.TypeOf(body)), same) {
				t.Errorf("%s reads %s, which %T doesn't have with that type", op.Name, f.Name, body)
			}
		}
	}
	for _, verb := range status.Verbs() {
		if !addresses["POST /api/do "+string(verb)] {
			t.Errorf("the verb %s has no operation", verb)
		}
	}
	if got, want := slices.Sorted(slices.Values(r.agent.DashboardRoutes())), slices.Sorted(maps.Keys(table.Room())); !slices.Equal(got, want) {
		t.Errorf("the dashboard has the routes %q, and the table %q", got, want)
	}
	for _, kind := range condition.All() {
		for _, b := range []status.Button{kind.Button, kind.Alternative} {
			onlyShows := slices.Contains([]string{"", "open", "open-link", "view-machine"}, b.Action)
			if !onlyShows && !names[b.Operation] {
				t.Errorf("the button %q of %s names the unknown operation %q", b.Label, kind.Code, b.Operation)
			}
		}
	}
	// tsc doesn't check the older scripts.
	scripts, _ := filepath.Glob("../ui/assets/js/*/*.js")
	for _, script := range scripts {
		source, err := os.ReadFile(script)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`\b(?:operation|markFor)\(\s*"([^"]*)"`).FindAllStringSubmatch(string(source), -1) {
			if !names[m[1]] {
				t.Errorf("%s names the unknown operation %q", script, m[1])
			}
		}
	}
}

// examples are requests that succeed for the instructor, as fields of the body or as a query. Other
// operations get an empty request. JOB is a new job of user001's, and SOON is in two days.
var examples = map[string]string{
	"jobs.cancel": `"jobs":[JOB]`, "jobs.front": `"jobs":[JOB]`, "jobs.run-now": `"jobs":[JOB]`, "jobs.move": `"jobs":[JOB]`,
	"queue.pause": `"why":"Lunch"`, "queue.resume": `"scope":"all"`, "queue.set-order": `"mode":"fifo"`, "queue.set-class-mode": `"mode":"free"`,
	"queue.prioritise": `"user":"user001"`, "queue.set-mode": "?mode=fair", "limits.set-jobs": `"queued":50`, "limits.set-storage": `"bytes":1000000000`,
	"people.block": `"user":"user002"`, "people.unblock": `"user":"user002"`, "people.sign-out": `"user":"user002"`, "people.link": `"user":"user002"`,
	"people.token": `"user":"user002"`, "people.add": `"people":[{"name":"ida"}]`, "people.cards": `"users":["ida"]`, "people.remove": `"user":"ida"`,
	"people.rename": `"user":"ida","title":"Ida"`, "assistants.add": `"title":"Tom"`, "assistants.reset": `"name":"tom"`, "assistants.remove": `"name":"tom"`,
	"class.announce": `"text":"Lunch"`, "class.set-lesson": `"text":"Rain"`, "class.set-view-consent": `"mode":"told"`, "class.view-workspace": `"user":"user001"`,
	"machines.pause": `"node":"mello"`, "machines.resume": `"node":"mello"`,
	"user.add": `"name":"uma"`, "user.block": `"undo":true`, "user.set-password": `"password":"another one"`, "user.link": "?ttl=1h", "user.token": "?ttl=1h",
	"user.sign-out": "?", "import.finish": `"files":1`, "settings.set": `"key":"time-zone","value":"Europe/Helsinki"`,
	"handouts.send": `"name":"Rain","workflow":` + workflowWithKeys, "models.set-terms": `"terms":{"country":"au"}`,
	"timetable.add-step": `"name":"demo","at":SOON`, "costs.set-budget": `"amount":"200 EUR"`, "costs.set-price": `"name":"mello","amount":"1 EUR"`,
	"forms.job-limit.save": `"fields":{"jobs":"40"}`, "forms.limits.save": `"fields":{"queued":"60"}`,
	"course.edit": `"title":"Winter"`, "course.set-defaults": `"fps":25`,
}

// refusedExamples keep the workshop running, and the test off the network.
var refusedExamples = map[string]string{
	"node.leave": "?abandon_files=no", "course.end": `"unknown":1`, "comfyui.update": `"name":"!"`,
	"comfyui.switch": `"name":"!"`, "rehearsal.start": `"names":["unknown"]`, "catalogue.preview": `"unknown":1`,
}

// call makes an operation's request, and doesn't wait for the end of a stream.
func (r *running) call(op api.Operation, base, who, example string) (code int, reply string) {
	r.t.Helper()
	method, path, _ := strings.Cut(strings.Replace(op.Route, "{name}", "user002", 1), " ")
	var fields []string
	if strings.HasPrefix(example, "?") {
		path += example
	} else if example != "" {
		fields = append(fields, example)
	}
	if op.VerbField != "" && method == http.MethodGet {
		path += "?" + op.VerbField + "=" + op.Verb
	} else if op.VerbField != "" {
		fields = append(fields, fmt.Sprintf("%q:%q", op.VerbField, op.Verb))
	}
	var body io.Reader
	if method == http.MethodPost {
		body = strings.NewReader("{" + strings.Join(fields, ",") + "}")
	}
	request, err := http.NewRequestWithContext(r.t.Context(), method, base+path, body)
	if err != nil {
		r.t.Fatal(err)
	}
	if name, password, ok := strings.Cut(who, ":"); ok {
		request.SetBasicAuth(name, password)
	} else if who != "" {
		request.Header.Set("Authorization", "Bearer "+who)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode == http.StatusOK {
		return http.StatusOK, ""
	}
	text, _ := io.ReadAll(response.Body) // It only explains a failure.
	return response.StatusCode, string(text)
}

// withoutField removes a field from an example. A query has only one.
func withoutField(t *testing.T, example, name string) string {
	t.Helper()
	if strings.HasPrefix(example, "?") {
		return ""
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte("{"+example+"}"), &fields); err != nil {
		t.Fatal(err)
	}
	delete(fields, name)
	var kept []string
	for key, value := range fields {
		kept = append(kept, fmt.Sprintf("%q:%s", key, value))
	}
	return strings.Join(kept, ",")
}

func TestEveryOperationAsEveryCaller(t *testing.T) {
	race.SkipSlow(t)
	r := start(t, dev(t, t.TempDir()))
	r.ready()
	node, _ := r.agent.Storage()
	machine := node.Core.Machine
	until(t, "the data format to rise", func() bool { return machine.Level() == state.Level })
	var added roster.Cards
	if _, reply, _ := r.ask(http.MethodPost, r.door+"/admin/api/assistants", instructor, `{"title":"Sam"}`); json.Unmarshal(reply, &added) != nil || len(added.Cards) == 0 {
		t.Fatalf("adding an assistant: %s", reply)
	}
	assistant, gateway := "sam:"+added.Cards[0].Password, r.door+"/admin"
	r.queue(user1, slow) // It keeps the examples' jobs waiting.
	logged := func() (kinds []cluster.Kind) {
		for _, entry := range machine.Audits(2000) {
			if entry.Actor == "admin" || entry.Actor == "local/dashboard" {
				kinds = append(kinds, entry.Kind)
			}
		}
		return kinds
	}

	unused := maps.Clone(examples)
	for _, op := range r.agent.Operations() {
		delete(unused, op.Name)
		example, siteOnly := cmp.Or(examples[op.Name], refusedExamples[op.Name]), op.Who.Callers == api.NodeToken
		if before, after, found := strings.Cut(example, "JOB"); found {
			example = before + fmt.Sprintf(`{"user":"user001","prompt_id":%q}`, r.queue(user1, slow)) + after
		}
		example = strings.Replace(example, "SOON", fmt.Sprint(time.Now().Add(48*time.Hour).UnixMilli()), 1)
		refused := func(caller, base, who string, want ...int) {
			t.Helper()
			if code, reply := r.call(op, base, who, example); !slices.Contains(want, code) {
				t.Errorf("%s as %s: %d %s, want %d", op.Name, caller, code, reply, want)
			}
		}
		admitted := func(caller, base, who string) int {
			t.Helper()
			code, reply := r.call(op, base, who, example)
			unknown := code == http.StatusMethodNotAllowed || strings.Contains(reply, "age not found") || strings.Contains(reply, "unknown action") && op.Name != "actions.run"
			if unknown || code == http.StatusUnauthorized || code == http.StatusInternalServerError || strings.Contains(reply, "Assistants can't") && op.Name != "comments.remove" {
				t.Errorf("%s as %s: %d %s", op.Name, caller, code, reply)
			}
			if examples[op.Name] != "" && code != http.StatusOK && caller != "an assistant" { // The instructor has already done it.
				t.Errorf("the example of %s: %d %s", op.Name, code, reply)
			}
			return code
		}

		if op.Who.Callers == api.Anyone { // A sign-in doesn't replace its ticket.
			for _, who := range []string{"", user1, assistant, instructor} {
				refused("someone without a ticket", gateway, who, http.StatusUnauthorized)
			}
			continue
		}
		for _, name := range op.Required {
			if code, _ := r.call(op, r.site, r.token, withoutField(t, example, name)); code == http.StatusOK {
				t.Errorf("%s works without %q, which is marked as required", op.Name, name)
			}
		}
		before := len(logged())
		refused("nobody", gateway, "", http.StatusUnauthorized)
		refused("a participant", gateway, user1, http.StatusForbidden)
		for _, who := range []string{"", user1, assistant, instructor} {
			refused("someone without the node's token", r.site, who, http.StatusUnauthorized)
		}
		var code int
		if siteOnly {
			refused("the instructor at the gateway", gateway, instructor, http.StatusNotFound, http.StatusMethodNotAllowed)
			code = admitted("the holder of the node's token", r.site, r.token)
		} else {
			code = admitted("the instructor", gateway, instructor)
		}
		entries := logged()
		entries = entries[:len(entries)-before]
		for _, kind := range entries {
			if !slices.ContainsFunc(op.Log, func(c cluster.Command) bool { return c.Kind() == kind }) {
				t.Errorf("%s left an entry of kind %d in the activity log, which it doesn't declare", op.Name, kind)
			}
		}
		if examples[op.Name] != "" && code == http.StatusOK && len(entries) == 0 {
			t.Errorf("%s left no entry in the activity log", op.Name)
		}
		switch {
		case siteOnly:
			refused("an assistant", gateway, assistant, http.StatusNotFound, http.StatusMethodNotAllowed)
		case op.Who.Callers == api.Instructors:
			refused("an assistant", gateway, assistant, http.StatusForbidden)
		default:
			admitted("an assistant", gateway, assistant)
		}
	}
	if len(unused) > 0 {
		t.Errorf("examples without an operation: %v", unused)
	}
}
