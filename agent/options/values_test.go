package options

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
)

// People type what they think of; what makes no sense is refused with what would.
func TestWhatPeopleType(t *testing.T) {
	o := New(&config.Config{}, func(name string) error {
		if name == "other.example.net" {
			return cluster.Errorf(cluster.Invalid, "The certificate is not for %s.", name)
		}
		return nil
	})
	size := func(text string) (string, error) {
		n, err := gigabytes(text)
		return inDays(time.Duration(n/1e9) * day), err // as a number
	}
	for _, c := range []struct {
		read       func(string) (string, error)
		text, want string
		no         string // part of the refusal
	}{
		{keepOutputs, "30", "720h", ""},
		{keepOutputs, "30 days", "720h", ""},
		{keepOutputs, "720h", "720h", ""},
		{keepOutputs, "0", "0h", ""},
		{keepOutputs, "0.1", "", "at least one day"},
		{keepOutputs, "-3", "", "not a valid duration"},
		{keepOutputs, "1e300", "", "not a valid duration"},
		{keepOutputs, "NaN", "", "not a valid duration"},
		{keepOutputs, "2 weeks", "336h", ""},
		{keepOutputs, "1s", "", "at least one day"},
		{keepTemp, "1.5", "36h", ""},
		{keepTemp, "1,5", "36h", ""},
		{size, "2,5", "2", ""},
		{keepTemp, "0", "", "at least one hour"},
		{size, "50", "50", ""},
		{size, "50GB", "50", ""},
		{size, "much", "", "not a valid size"},
		{size, "-1", "", "not a valid size"},
		{o.webName, "Comfy.Example.Net", "comfy.example.net", ""},
		{o.webName, "https://comfy.example.net/", "comfy.example.net", ""},
		{o.webName, "comfy.example.net:8443", "", "without a port"},
		{o.webName, "comfy", "", "not a valid domain name"},
		{o.webName, "evil.example/<script>", "", "not a valid domain name"},
		{o.webName, "other.example.net", "", "certificate is not for"},
	} {
		got, err := c.read(c.text)
		switch {
		case c.no != "" && (err == nil || !strings.Contains(err.Error(), c.no) || cluster.CodeOf(err) != cluster.Invalid):
			t.Errorf("%q: %v, want a refusal with %q", c.text, err, c.no)
		case c.no == "" && (err != nil || got != c.want):
			t.Errorf("%q: %s (%v), want %s", c.text, got, err, c.want)
		}
	}
}
