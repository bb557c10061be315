package main

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/alecthomas/kong"
)

var (
	junkValues = []string{"junk", "", "-1", "1e999", "1,2,3", "99999999999999999999", "\xff", "7 parsecs"}
	goError    = regexp.MustCompile(`strconv|time: |parsing |[^-]json:|invalid syntax|unknown unit|out of range|bit u?int|expected (duration|a float)|unhandled|%!`)
)

func TestNoFlagOrArgumentAnswersJunkWithAGoError(t *testing.T) {
	parser, err := newParser(newGrammar())
	if err != nil {
		t.Fatal(err)
	}
	refusals := 0
	err = kong.Visit(parser.Model, func(node kong.Visitable, next kong.Next) error {
		if value, ok := node.(*kong.Value); ok {
			for _, junk := range junkValues {
				scanner := kong.ScanFromTokens(kong.Token{Type: kong.FlagValueToken, Value: junk})
				if err := value.Parse(scanner, reflect.New(value.Target.Type()).Elem()); err != nil {
					if refusals++; goError.MatchString(err.Error()) {
						t.Errorf("%q: %v", junk, err)
					}
				}
			}
		}
		return next(nil)
	})
	if err != nil || refusals < 100 {
		t.Errorf("the walk saw %d refusals: %v", refusals, err)
	}
}

func TestNoSettingAnswersJunkWithAGoError(t *testing.T) {
	for _, s := range config.Settings() {
		for _, junk := range junkValues {
			values, err := config.Load(map[string]string{}, []string{"COMFYUME_DEV=true", s.Env + "=" + junk})
			if err == nil {
				_, err = values.Config()
			}
			isNumeric := slices.Contains([]config.Shape{config.Number, config.Duration, config.Size}, s.Shape)
			if err == nil && isNumeric && junk != "" || err != nil && goError.MatchString(err.Error()) {
				t.Errorf("%s=%q: %v", s.Env, junk, err)
			}
		}
	}
}

func TestFlagsAndSettingsReadOrdinaryValues(t *testing.T) {
	g := newGrammar()
	parser, err := newParser(g)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := parser.Parse(strings.Fields("--timeout=7d queue quota --queued=010 --gpu-minutes=1,5h")); err != nil || g.Timeout != 168*time.Hour || *g.Queue.Quota.Queued != 10 || *g.Queue.Quota.Minutes != 90 {
		t.Errorf("got %s, %+v, %v", g.Timeout, g.Queue.Quota, err)
	}
	if _, err := parser.Parse(strings.Fields("model settings --limit=2,5")); err != nil || *g.Model.Settings.Limit != 2_500_000 {
		t.Errorf("--limit=2,5: %v", err)
	}
	values, err := config.Load(map[string]string{"dev": "true", "retain-outputs": "7d", "max-body": "1,5GB", "gpu-price": "0,70\u00a0€/h", "verify-every": "0"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c, err := values.Config(); err != nil || c.RetainOutputs != 168*time.Hour || c.MaxBody != 1_500_000_000 || c.Price.Hour != 700_000 || c.Price.Currency != "EUR" || c.VerifyEvery != 0 {
		t.Errorf("got %s, %d, %+v, %s, %v", c.RetainOutputs, c.MaxBody, c.Price, c.VerifyEvery, err)
	}
}
