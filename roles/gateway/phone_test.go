package gateway_test

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

func TestSigningInOnAPhoneOpensFilm(t *testing.T) {
	const (
		iPhone  = "User-Agent: Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) Version/18.0 Mobile/15E148 Safari/604.1"
		iPad    = "User-Agent: Mozilla/5.0 (iPad; CPU OS 18_0 like Mac OS X) CriOS/130.0 Mobile/15E148 Safari/604.1"
		firefox = "User-Agent: Mozilla/5.0 (Android 15; Mobile; rv:140.0) Gecko/140.0 Firefox/140.0"
		desk    = "/user002/workshop/film"
		comfyUI = "/user002/"
	)
	w := open(t, options{visited: true})
	for _, c := range []struct{ header, next, choice, want string }{
		{iPhone, "", "", desk},
		{firefox, "", "", desk},
		{"Sec-CH-UA-Mobile: ?1", "", "", desk},
		{iPhone, "/user001/workshop/takes", "", desk},
		{iPhone, "", "comfyui", comfyUI},
		{iPhone, comfyUI, "", comfyUI},
		{iPhone, "/user002/workshop/takes", "", "/user002/workshop/takes"},
		{iPad, "", "", comfyUI},
		{"Sec-CH-UA-Mobile: ?0", "", "", comfyUI},
	} {
		card, row := signin.NewCard(time.Now())
		w.do(&people.GiveCard{Name: bob, Card: row})
		b := w.browser()
		page := b.send("GET", "/s/"+card+"?next="+c.next, "", c.header).want(t, 200).body
		offersBoth := strings.Contains(page, "Open my film") && strings.Contains(page, `name="open" value="comfyui"`)
		if offersBoth != (c.next == "" && (c.want == desk || c.choice != "")) {
			t.Errorf("%+v: the page offers the desk and ComfyUI = %t", c, offersBoth)
		}
		for _, form := range []url.Values{{"link": {card}}, {"name": {string(bob)}, "password": {right + " of " + string(bob)}}} {
			form.Set("next", c.next)
			form.Set("open", c.choice)
			if got := b.send("POST", "/login", form.Encode(), c.header).want(t, 303).header.Get("Location"); got != c.want {
				t.Errorf("%+v: signing in opens %s", c, got)
			}
		}
		if got := b.send("GET", "/s/"+card+"?next="+c.next, "", c.header).want(t, 303).header.Get("Location"); got != c.want && c.choice == "" {
			t.Errorf("%+v: scanning the card again opens %s", c, got)
		}
	}
}
