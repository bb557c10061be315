package options

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/dynamicvram"
	"github.com/ahelme/comfyume/agent/internal/frontends"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

// Setting is one of the list, as the page and the command line show it.
type Setting struct {
	Key     string   `json:"key"`
	Title   string   `json:"title"`
	Help    string   `json:"help"`
	Kind    string   `json:"kind"` // text, days, number or choice
	Choices []string `json:"choices"`
	Value   string   `json:"value"`
	From    string   `json:"from"` // page, command line, environment or default
	Change  bool     `json:"change"`
	How     string   `json:"how"` // how it is changed where Change is false
	// Automatic is the value that the workshop chooses when Value is empty.
	Automatic string `json:"automatic,omitempty"`
	// Advice is How for the instructor, if How needs a terminal.
	Advice string `json:"advice,omitempty"`
	// Warning describes a risk of the current value.
	Warning string `json:"warning,omitempty"`
}

// fromPage is From of what the instructor has set.
const fromPage = "page"

// row is a setting with what a new value is: a command.
type row struct {
	Setting
	change func(ctx context.Context, text string) (cluster.Command, error) // nil: not while nodes run
	limit  bool                                                            // it has a command of its own, and 0 ends it
}

// option keeps what people typed in the form that read gives it.
func option(key string, read func(string) (string, error)) func(context.Context, string) (cluster.Command, error) {
	return func(_ context.Context, text string) (cluster.Command, error) {
		v, err := read(text)
		return &state.SetOption{Key: key, Value: v}, err
	}
}

// rows are the settings in the order in which a person wants them.
func (o *Options) rows() []row {
	all := o.settings().Quota("")
	quota := func(read func(string) (int64, error), set func(*state.Quota, int64)) func(context.Context, string) (cluster.Command, error) {
		return func(_ context.Context, text string) (cluster.Command, error) {
			n, err := read(text)
			next := state.Quota{Queued: all.Queued, Running: all.Running, Minutes: all.Minutes}
			set(&next, n)
			return &state.SetQuota{Quota: next}, err
		}
	}
	limit := func(n int64) string { return strconv.FormatInt(n, 10) }
	return []row{
		{Setting{Key: keyTimeZone, Title: "Time zone", Kind: "text", Value: o.text(keyTimeZone, ""), Help: "A region and city, such as Australia/Sydney. All pages and commands use this time zone."}, option(keyTimeZone, parseTimeZone), false},
		{Setting{Key: keyTemplates, Title: "Templates folder", Kind: "text", Value: o.TemplateDir(), Help: "A folder on the web server, such as /srv/templates. Its workflows are available to everyone."}, func(ctx context.Context, text string) (cluster.Command, error) {
			path, err := o.folder(ctx, text)
			return &state.SetOption{Key: keyTemplates, Value: path}, err
		}, false},
		{Setting{Key: keyFirst, Title: "Default template", Kind: "choice", Choices: o.choices(), Value: o.FirstTemplate(), Automatic: o.automaticFirst(), Help: "The template that opens on a participant's first visit."}, option(keyFirst, o.first), false},

		{Setting{Key: "queued", Title: "Queued jobs per participant", Kind: "number", Value: limit(all.Queued), Help: "0 means no limit. A limit set for an individual participant overrides this."}, quota(typed.Count, func(q *state.Quota, n int64) { q.Queued = n }), true},
		{Setting{Key: "running", Title: "Running jobs per participant", Kind: "number", Value: limit(all.Running), Help: "0 means no limit."}, quota(typed.Count, func(q *state.Quota, n int64) { q.Running = n }), true},
		{Setting{Key: "gpu-minutes", Title: "GPU minutes per participant (24 hours)", Kind: "number", Value: limit(all.Minutes), Help: "0 means no limit."}, quota(typed.Minutes, func(q *state.Quota, n int64) { q.Minutes = n }), true},
		{Setting{Key: "disk", Title: "Storage quota per participant (GB)", Kind: "number", Value: typed.Decimal(all.Bytes, typed.GB), Help: "0 means no limit."}, func(_ context.Context, text string) (cluster.Command, error) {
			n, err := gigabytes(text)
			return &state.SetDisk{Bytes: n}, err
		}, true},
		{Setting{Key: keyWaiting, Title: "Maximum queue length", Kind: "number", Value: strconv.FormatUint(o.MaxWaiting(), 10), Help: "0 means no limit."}, option(keyWaiting, func(text string) (string, error) {
			n, err := typed.Count(text)
			return limit(n), err
		}), false},

		{Setting{Key: keyOutputs, Title: "Keep results (days)", Kind: "days", Value: inDays(o.span(keyOutputs, o.cfg.RetainOutputs)), Help: "Older results are permanently deleted, starting one hour after you change this setting. 0 keeps results forever."}, option(keyOutputs, keepOutputs), false},
		{Setting{Key: keyTemp, Title: "Keep previews (days)", Kind: "days", Value: inDays(o.KeepTemp()), Help: "How long to keep temporary images from preview nodes, and deleted takes."}, option(keyTemp, keepTemp), false},
		o.offloadRow(),
		o.backupWarningRow(),
		{Setting{
			Key: dynamicvram.Key, Title: "Dynamic VRAM", Kind: "choice", Choices: dynamicvram.Values(), Value: o.text(dynamicvram.Key, dynamicvram.On),
			Help: "How ComfyUI loads models onto the GPU. Change this only if Needs attention suggests it. Each GPU restarts ComfyUI after its current job.",
		}, option(dynamicvram.Key, parseDynamicVRAM), false},
		{Setting{Key: keyDomain, Title: "Web address", Kind: "text", Value: o.Domain(), Help: "The workshop's domain name, such as comfy.example.net. Used in sign-in links and on cards."}, option(keyDomain, o.webName), false},
		o.spareAddressRow(),

		o.fixed("tls-cert", "Certificate", "The TLS certificate for HTTPS. Renewed certificates are loaded automatically."),
		o.frontendRow(),
	}
}

// choices are the workflows that can open first; "" is the usual one.
func (o *Options) choices() []string {
	out := append([]string{""}, o.opens()...)
	if now := o.FirstTemplate(); !slices.Contains(out, now) {
		out = append(out, now)
	}
	return out
}

// fixed is a setting that holds from the start to the end of an agent.
func (o *Options) fixed(key, title, help string) row {
	s := Setting{Key: key, Title: title, Kind: "text", Help: help, How: "To change it, restart each gateway with --" + key + "."}
	s.Advice = "This can only be changed on the server."
	for _, v := range o.cfg.Shown {
		if v.Name == key {
			s.Value = v.Value
		}
	}
	return row{Setting: s}
}

// List is the settings as they are now. Those of which only a newer version knows are shown
// at the end.
func (o *Options) List() (out []Setting) {
	set := o.settings()
	for _, r := range o.rows() {
		r.Change = r.change != nil
		r.From = o.from(r)
		if r.Choices == nil {
			r.Choices = []string{}
		}
		if v, ok := set.Option(r.Key); ok && !readable(r.Key, v.Value) {
			r.Help = "A newer version of ComfyuME set this to " + v.Value + ", which this machine doesn't support. " + r.Help
		}
		out = append(out, r.Setting)
	}
	for _, v := range set.Options {
		if v.Value != "" && v.Key != frontends.PreviousKey && !slices.ContainsFunc(out, func(s Setting) bool { return s.Key == v.Key }) {
			out = append(out, Setting{Key: v.Key, Title: v.Key, Help: "The ComfyuME version on this machine doesn't support this setting.", Kind: "text", Choices: []string{}, Value: v.Value, From: fromPage, How: "Change it from a machine running a newer version."})
		}
	}
	return out
}

// from says where a value comes from.
func (o *Options) from(r row) string {
	if _, ok := o.set(r.Key); ok || r.limit && r.Value != "0" {
		return fromPage
	}
	for _, v := range o.cfg.Shown {
		if v.Name == r.Key && v.Origin == config.FromFlag {
			return "command line"
		}
		if v.Name == r.Key && v.Origin != config.FromDefault {
			return "environment"
		}
	}
	return "default"
}

// Set changes one; "" goes back to what the nodes were started with. With checkOnly, it saves nothing.
func (o *Options) Set(ctx context.Context, key, text string, checkOnly bool) error {
	all := o.rows()
	i := slices.IndexFunc(all, func(r row) bool { return r.Key == key })
	switch {
	case i < 0:
		var keys []string
		for _, r := range all {
			if r.change != nil {
				keys = append(keys, r.Key)
			}
		}
		if meant := config.Suggest(key, keys); meant != "" {
			return cluster.Errorf(cluster.NotFound, "Unknown setting %q. Did you mean %s?", key, meant)
		}
		return cluster.Errorf(cluster.NotFound, "Unknown setting %q. The settings are %s.", key, strings.Join(keys, ", "))
	case all[i].change == nil:
		return cluster.Errorf(cluster.Conflict, "This setting can't be changed while the workshop is running. %s", all[i].How)
	case key == frontends.Key:
		return o.setFrontend(ctx, all[i].Value, text, checkOnly)
	}
	if text == "" && all[i].limit {
		text = "0"
	}
	cmd, err := cluster.Command(&state.SetOption{Key: key}), error(nil)
	if text != "" {
		if cmd, err = all[i].change(ctx, text); err != nil {
			return typed.Sentence(err)
		}
	}
	if !checkOnly {
		return cluster.Commit(ctx, o.node.Load().Core.Propose, cmd)
	}
	if set, ok := cmd.(*state.SetOption); ok {
		return set.Validate()
	}
	return nil
}
