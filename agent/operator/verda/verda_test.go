package verda_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

const h100 = "1H100.80S.30V"

func clientOf(transport http.RoundTripper) *verda.Client {
	return &verda.Client{URL: verdamock.URL, ID: verdamock.ClientID, Secret: verdamock.ClientSecret, HTTP: &http.Client{Transport: transport}}
}

func withMock(t *testing.T, test func(t *testing.T, m *verdamock.Mock, c *verda.Client)) {
	synctest.Test(t, func(t *testing.T) {
		m := verdamock.New(verdamock.Config{PageSize: 10})
		test(t, m, clientOf(m))
		if v := m.Violations(); len(v) > 0 {
			t.Errorf("violations: %v", v)
		}
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func wantErr(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got error %v, want %v", got, want)
	}
}

func order(t *testing.T, c *verda.Client) verda.Order {
	return verda.Order{
		Type: h100, Image: must(c.Image(t.Context(), h100)), Hostname: "gpu", Location: "FIN-02",
		SSHKeys: []string{must(c.SSHKeys(t.Context()))[0].ID}, Tags: map[string]string{"rental": "1"},
	}
}

func TestRentAndDeleteLeavesOnlyTheSharedVolume(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		ctx, o := t.Context(), order(t, c)
		share := m.AddSharedVolume("models", "FIN-02", 730)
		o.Script, o.Volumes = must(c.CreateScript(ctx, "gpu", "echo")), []string{share}
		id := must(c.Create(ctx, o))
		wantErr(t, c.Delete(ctx, id), verda.ErrBusy)
		time.Sleep(2 * time.Hour) // the token expires

		in := must(c.Instance(ctx, id))
		if in.Status != "running" || in.Price != 2_026_500 || in.GPUs != 1 || in.Script != o.Script || in.Tags["rental"] != "1" {
			t.Errorf("instance: %+v", in)
		}
		if v := must(c.Volume(ctx, share)); !v.Shared() || v.Price != 200_000 || !strings.HasPrefix(v.Export, "nfs.fin-02.verda.invalid:/models-") {
			t.Errorf("shared volume: %+v", v)
		}
		wantErr(t, c.DeleteOSVolume(ctx, share), verda.ErrNotOSVolume)
		wantErr(t, c.DeleteOSVolume(ctx, in.OSVolume), verda.ErrBusy)
		m.Inject("PUT /instances", verdamock.ActionFails)
		if err := c.Delete(ctx, id); err == nil {
			t.Error("a failure in a 207 reply was taken for success")
		}
		for range 2 { // the second time, everything is already gone
			wantErr(t, errors.Join(c.Delete(ctx, id), c.DeleteOSVolume(ctx, in.OSVolume), c.DeleteScript(ctx, o.Script)), nil)
		}
		if left := m.Leftovers(); len(left) > 0 || len(must(c.Volumes(ctx))) != 1 || len(must(c.Trash(ctx))) != 0 {
			t.Errorf("leftovers: %v", left)
		}
	})
}

func TestADeletedDiskThatVerdaStillShowsCountsAsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lag = 40 * time.Second
		c, ctx := clientOf(verdamock.New(verdamock.Config{DiskLag: lag})), t.Context()
		id := must(c.Create(ctx, order(t, c)))
		time.Sleep(time.Hour)
		disk := must(c.Instance(ctx, id)).OSVolume
		wantErr(t, c.Delete(ctx, id), nil)
		if listed := must(c.Volumes(ctx)); len(listed) != 1 || listed[0].Status != "detached" {
			t.Errorf("at first, the volumes are %+v", listed)
		}
		wantErr(t, c.DeleteOSVolume(ctx, disk), verda.ErrInvalid) // It can't be told from a disk that is still billed.
		time.Sleep(lag)
		if listed, v := must(c.Volumes(ctx)), must(c.Volume(ctx, disk)); len(listed) != 0 || v.Status != "deleted" {
			t.Errorf("later, the volumes are %+v, and the disk is %+v", listed, v)
		}
		wantErr(t, c.DeleteOSVolume(ctx, disk), nil)
	})
}

func TestReclaimedSpotMachineLeavesNothing(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		o := order(t, c)
		o.Spot = true
		id := must(c.Create(t.Context(), o))
		m.Reclaim(id)
		wantErr(t, c.Delete(t.Context(), id), nil)
		if left := m.Leftovers(); len(left) > 0 {
			t.Errorf("leftovers: %v", left)
		}
	})
}

func TestCreateIsNeverRepeated(t *testing.T) {
	for _, test := range []struct {
		fault     verdamock.Fault
		uncertain bool
		created   int
	}{
		{verdamock.LostReply, true, 1},
		{verdamock.LateError, true, 1},
		{verdamock.LostRequest, true, 0},
		{verdamock.ServerError, true, 0},
		{verdamock.NoCapacity, false, 0},
		{verdamock.RateLimit, false, 0},
	} {
		withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
			m.AddForeign("theirs", h100, time.Hour)
			m.Inject("POST /instances", test.fault)
			_, err := c.Create(t.Context(), order(t, c))
			time.Sleep(verda.RetryAfter(err))
			tagged := must(c.Tagged(t.Context(), "rental", "1"))
			if err == nil || verda.Uncertain(err) != test.uncertain || len(tagged) != test.created || m.Calls()["POST /instances"] != 1 {
				t.Errorf("%+v: got %v, %d tagged, calls %v", test, err, len(tagged), m.Calls())
			}
		})
	}
}

func TestRefusalsAreTyped(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		o := order(t, c)
		create := func(c *verda.Client, o verda.Order, want error) {
			t.Helper()
			_, err := c.Create(t.Context(), o)
			wantErr(t, err, want)
			if verda.Uncertain(err) {
				t.Errorf("%v is uncertain", err)
			}
		}
		m.RevokeTokens()
		m.SetStock(h100, "FIN-02", false, false)
		create(c, o, verda.ErrNoCapacity)
		create(c, verda.Order{}, verda.ErrNoSSHKey)
		create(c, verda.Order{SSHKeys: o.SSHKeys}, verda.ErrInvalid)
		m.SetBalance(0.01)
		create(c, o, verda.ErrNoFunds)
		wrong := clientOf(m)
		wrong.Secret = "wrong"
		create(wrong, o, verda.ErrUnauthorized)
		wrong.URL = ""
		create(wrong, o, verda.ErrNotConfigured)
	})
}

func TestRetryAfterIsHonoured(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		m.Inject("GET /balance", verdamock.RateLimit)
		for left := 7 * time.Second; left > 0; left -= time.Second {
			_, err := c.Balance(t.Context())
			if !errors.Is(err, verda.ErrRateLimited) || verda.RetryAfter(err) != left {
				t.Fatalf("got %v and %s, want %s", err, verda.RetryAfter(err), left)
			}
			time.Sleep(time.Second)
		}
		if b := must(c.Balance(t.Context())); b.Currency != "EUR" || m.Calls()["GET /balance"] != 2 {
			t.Errorf("got %v after calls %v", b, m.Calls())
		}
	})
}

func TestListsAreReadToTheLastPage(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		for i := range 200 {
			m.AddForeign(fmt.Sprint("m", i), h100, 0)
		}
		if instances, volumes := len(must(c.Instances(t.Context()))), len(must(c.Volumes(t.Context()))); instances != 200 || volumes != 200 {
			t.Errorf("got %d instances and %d volumes, want 200 of each", instances, volumes)
		}
	})
}

func TestCatalogue(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		ctx := t.Context()
		for _, typ := range must(c.Types(ctx, "AUD")) {
			if typ.Rentable() == (strings.HasSuffix(typ.Name, ".CC") || strings.HasPrefix(typ.Name, "CPU")) {
				t.Errorf("%s: rentable is %v", typ.Name, typ.Rentable())
			}
			if got := fmt.Sprintln(typ.Price("FIN-01", false), typ.Price("FIN-01", true), typ.Price("", false), typ.VRAM, typ.RAM, typ.Currency); typ.Name == h100 && got != "2026500 709300 2107600 80 120 EUR\n" {
				t.Errorf("H100: %s", got)
			}
		}
		m.SetStock(h100, "FIN-01", true, false)
		if spot := must(c.Stock(ctx, true)).Locations(h100); !slices.Equal(spot, []string{"FIN-02", "FIN-03"}) || !must(c.Stock(ctx, false)).Has("FIN-01", h100) {
			t.Errorf("spot stock: %v", spot)
		}
		if got := must(c.Image(ctx, h100)) + " " + must(c.Image(ctx, "1V100.6V")); got != "24.04.cuda13.0 24.04.cuda12.9-v100" {
			t.Errorf("images: %s", got)
		}
	})
}

func TestBilledIsNotTheHeadlinePrice(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		m.AddForeign("Mello", h100, 10*time.Hour)
		for currency, want := range map[string]int64{"EUR": 2_026_500, "USD": 2_290_000} {
			time.Sleep(time.Minute)
			wantErr(t, c.Refresh(t.Context(), currency), nil)
			if price, since := c.Billed("comfyume-mello"); price.Hour != want || price.Currency != currency || time.Since(time.UnixMilli(since)) < 10*time.Hour {
				t.Errorf("got %v since %d, want %d %s", price, since, want, currency)
			}
		}
	})
}

func TestDryRunChangesNothing(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		var calls []string
		ctx, dry := t.Context(), c.WithDryRun(func(call string) { calls = append(calls, call) })
		o := order(t, dry)
		o.Script = must(dry.CreateScript(ctx, "gpu", "tskey-secret"))
		wantErr(t, errors.Join(dry.Delete(ctx, must(dry.Create(ctx, o))), dry.DeleteScript(ctx, o.Script)), nil)
		if all := strings.Join(calls, "\n"); len(calls) != 4 || strings.Contains(all, "tskey") || !strings.Contains(calls[1], h100) {
			t.Errorf("calls:\n%s", all)
		}
		for route := range m.Calls() {
			if !strings.HasPrefix(route, "GET") && route != "POST /oauth2/token" {
				t.Errorf("%s was sent", route)
			}
		}
	})
}

func TestContainers(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		ctx := t.Context()
		m.AddDeployment(verdamock.Deployment{Name: "class", Max: 1})
		wantErr(t, c.SetMinReplicas(ctx, "class", 3), nil)
		price := must(c.ReplicaPrice(ctx, must(c.Deployment(ctx, "class")), "EUR"))
		scaling, replicas := must(c.Scaling(ctx, "class")), must(c.Replicas(ctx, "class"))
		if price != 2_229_200 || scaling != (verda.Scaling{Min: 3, Max: 3, DownDelay: 5 * time.Minute, TTL: 10 * time.Hour}) || len(replicas) != 3 || replicas[0].Started.IsZero() {
			t.Errorf("price %d, scaling %+v, replicas %v", price, scaling, replicas)
		}
	})
}

// fixedReply signs anyone in and gives every other request the same reply.
type fixedReply struct {
	status int
	body   string
}

func (f fixedReply) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/token") {
		f = fixedReply{200, `{"access_token":"the-token"}`}
	}
	w := httptest.NewRecorder()
	w.Header().Set("Location", "/v1/oauth2/token")
	w.WriteHeader(f.status)
	_, _ = w.WriteString(f.body)
	return w.Result(), nil
}

func TestUnusualReplies(t *testing.T) {
	ctx, o := t.Context(), verda.Order{SSHKeys: []string{"key"}}
	for _, body := range []string{"abc-1", "\"abc-1\"\n", `{"id":"abc-1"}`} {
		if id, err := clientOf(fixedReply{202, body}).Create(ctx, o); id != "abc-1" {
			t.Errorf("%q: got %q, %v", body, id, err)
		}
	}
	for _, reply := range []fixedReply{{202, ""}, {200, "<html>"}, {503, "<html>"}, {307, ""}} {
		if _, err := clientOf(reply).Create(ctx, o); !verda.Uncertain(err) {
			t.Errorf("%v: got %v, want an uncertain outcome", reply, err)
		}
	}
	for _, reply := range []fixedReply{{404, "<html>"}, {200, "{}"}, {200, "null"}} {
		if err := clientOf(reply).Delete(ctx, "abc"); err == nil {
			t.Errorf("%v was taken as proof that the machine is gone", reply)
		}
	}
	if got := must(clientOf(fixedReply{200, `[{"id":"theirs"}]`}).Tagged(ctx, "rental", "")); len(got) > 0 {
		t.Errorf("a server that ignores the filter: got %v", got)
	}
	for _, id := range []string{"", "..", "a/b", "a?b"} {
		if err := clientOf(fixedReply{200, ""}).DeleteScript(ctx, id); err == nil {
			t.Errorf("the id %q was accepted", id)
		}
	}
}

func TestErrorsHoldNoSecrets(t *testing.T) {
	c := clientOf(fixedReply{400, `{"message":"bad\n\u001b` + verdamock.ClientSecret + ` the-token ` + verdamock.ClientID + `"}`})
	_, err := c.Balance(t.Context())
	if want := "the request was rejected by Verda (GET /balance returned HTTP 400: bad [hidden] [hidden] [hidden])"; err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	_, err = clientOf(fixedReply{400, `{"message":"bad script: tskey-1"}`}).CreateScript(t.Context(), "gpu", "tskey-1")
	if err == nil || strings.Contains(err.Error(), "tskey") {
		t.Errorf("got %v", err)
	}
}

func TestLostReplyOverARealConnection(t *testing.T) {
	m := verdamock.New(verdamock.Config{})
	c := &verda.Client{URL: m.Serve(t), ID: verdamock.ClientID, Secret: verdamock.ClientSecret}
	m.Inject("POST /instances", verdamock.LostReply)
	if _, err := c.Create(t.Context(), order(t, c)); !verda.Uncertain(err) || len(m.Live()) != 1 {
		t.Errorf("got %v and %d machines, want an uncertain outcome and 1", err, len(m.Live()))
	}
}

func TestDeploymentAt(t *testing.T) {
	for address, want := range map[string]string{
		"https://containers.datacrunch.io/comfy/work":     "comfy",
		"https://Containers.Verda.com:443/comfy":          "comfy",
		"https://containers.verda.com/":                   "",
		"https://containers.verda.com.example/comfy/work": "",
		"/etc/comfyume/wake containers.verda.com/comfy":   "",
		"": "",
	} {
		if got := verda.DeploymentAt(address); got != want {
			t.Errorf("%q: got %q, want %q", address, got, want)
		}
	}
}

func TestRejectionLastsUntilTheCredentialsChange(t *testing.T) {
	withMock(t, func(t *testing.T, m *verdamock.Mock, c *verda.Client) {
		c.Secret = "revoked"
		for range 2 { // The second failure is an outage.
			if _, err := c.Balance(t.Context()); err == nil || !c.Rejected() {
				t.Fatalf("not rejected after %v", err)
			}
			m.Inject("POST /oauth2/token", verdamock.ServerError)
		}
		c.Secret = verdamock.ClientSecret
		if _, err := c.Balance(t.Context()); err == nil || c.Rejected() {
			t.Errorf("new credentials in an outage: got %v, rejected %t", err, c.Rejected())
		}
	})
}
