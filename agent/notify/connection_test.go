package notify

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestFormValuesBecomeAnAddress(t *testing.T) {
	n, _ := New(&config.Config{}, nil)
	ntfy := func(topic string) connections.Values { return connections.Values{"method": "ntfy", "topic": topic} }
	email := func(server, to string) connections.Values {
		return connections.Values{"method": "email", "server": server, "password": "p@ss:/, word", "from": "Me <me@example.org>", "to": to}
	}
	for _, c := range []struct {
		values connections.Values
		want   string
	}{
		{ntfy("hidden"), "ntfy://ntfy.sh/hidden"},
		{ntfy("ntfy.sh/hidden"), "ntfy://ntfy.sh/hidden"},
		{ntfy("https://ntfy.example.net/hidden/"), "ntfy://ntfy.example.net/hidden"},
		{ntfy("http://127.0.0.1:80/hidden"), "ntfy+http://127.0.0.1:80/hidden"},
		{ntfy("ntfy.sh"), "Enter a topic"},
		{ntfy("hidden topic"), "Enter a topic"},
		{email("mail.example.org:465", "a+b@example.org; c@example.org"), "smtp://me%40example.org:p%40ss%3A%2F,%20word@mail.example.org:465?from=me%40example.org&to=a%2Bb%40example.org&to=c%40example.org"},
		{email("https://mail.example.org", "a@example.org"), "Enter the mail server"},
		{email("mail.example.org", "nobody"), "The To address"},
		{connections.Values{"method": "webhook", "webhook": "smtp://hidden"}, "The webhook address"},
		{connections.Values{"method": "webhook", "webhook": "sh -c hidden"}, "The webhook address"},
	} {
		target, err := n.formTarget(c.values)
		if err == nil && target.url.String() != c.want || err != nil && (!strings.HasPrefix(err.Error(), c.want) || strings.Contains(err.Error(), "hidden")) {
			t.Errorf("%v: got %+v, %v; want %s", c.values, target, err, c.want)
		}
	}
}

func TestFormTestNamesTheCause(t *testing.T) {
	defer func(was http.RoundTripper) { http.DefaultTransport = was }(http.DefaultTransport)
	n, _ := New(&config.Config{}, func() status.View { return status.View{} })
	for code, want := range map[int]string{200: "was sent", 403: "revoked", 404: "whole address", 302: "redirect", 500: "reported an error"} {
		http.DefaultTransport = hook(func(*http.Request) int { return code })
		result, err := n.testForm(t.Context(), connections.Values{"method": "webhook", "webhook": "https://example.net/hidden"})
		if err != nil {
			result.Message = err.Error()
		}
		if err != nil && (strings.Contains(result.Message, "HTTP") || !strings.Contains(result.Detail, fmt.Sprint("HTTP ", code)) || result.Rejected != (code < 500)) {
			t.Errorf("HTTP %d: %+v", code, result)
		}
		if !strings.Contains(result.Message, want) || strings.Contains(result.Message, "hidden") || (err == nil) != (code == 200) {
			t.Errorf("HTTP %d: %q", code, result.Message)
		}
	}
}

func TestOneServerSendsToTheFormsAddress(t *testing.T) {
	defer func(was http.RoundTripper) { http.DefaultTransport = was }(http.DefaultTransport)
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var got, address, cause string
		first := "alive"
		http.DefaultTransport = hook(func(r *http.Request) int {
			mu.Lock()
			defer mu.Unlock()
			if m := new(Message); json.NewDecoder(r.Body).Decode(m) == nil {
				got += m.Workshop + r.URL.Path + " " + m.Title + ";"
			}
			return 200
		})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for _, name := range []string{"a", "b"} {
			n, _ := New(&config.Config{StateDir: t.TempDir(), NotifyAfter: time.Minute}, func() status.View {
				mu.Lock()
				defer mu.Unlock()
				server := []cluster.Role{cluster.Queue}
				v := status.View{Head: status.Head{Node: name, Leader: "b"}, Nodes: []status.Node{
					{Name: "0", State: "alive", Roles: []cluster.Role{cluster.GPU}},
					{Name: "1", State: "alive", Roles: server},
					{Name: "a", State: first, Roles: server},
					{Name: "b", State: "alive", Roles: server},
				}}
				if name == "b" || first == "alive" {
					v.Attention = []status.Problem{{Cause: cause, Short: cause}}
				}
				return v
			})
			n.others = func() []reports.Heard {
				return []reports.Heard{{Report: reports.Report{Member: cluster.Member{Name: "1"}, NotifyFlag: true}}}
			}
			n.stored = func() (connections.Values, bool) {
				mu.Lock()
				defer mu.Unlock()
				return connections.Values{"method": "webhook", "webhook": "https://example.net/" + address}, address != ""
			}
			go func() { _ = n.Run(ctx) }()
		}
		for _, step := range []struct{ address, first, cause, want string }{
			{"", "alive", "budget", ""},
			{"one", "alive", "budget", "a/one budget;"},
			{"two", "alive", "budget", "a/two budget;"},
			{"two", "alive", "", "a/two Resolved: budget;"},
			{"two", "dead", "offline", "b/two offline;"},
			{"two", "alive", "", "b/two Resolved: offline;"},
			{"", "alive", "budget", ""},
		} {
			mu.Lock()
			got, address, first, cause = "", step.address, step.first, step.cause
			mu.Unlock()
			time.Sleep(5 * time.Minute)
			mu.Lock()
			if got != step.want {
				t.Errorf("%+v: got %q", step, got)
			}
			mu.Unlock()
		}
	})
}
