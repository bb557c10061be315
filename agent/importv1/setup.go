package importv1

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

// setupItem is a template, setting or connection of v1's. Its exported fields hold no secrets.
type setupItem struct {
	Kind  string     `json:"kind"`
	Name  string     `json:"name"`
	Title string     `json:"title"`
	State setupState `json:"state"`
	Why   string     `json:"why,omitempty"`

	note   string   // shown before the confirmation
	keys   []string // the keys of .env that it uses
	change change
}

const (
	kindTemplate   = "template"
	kindSetting    = "setting"
	kindConnection = "connection"
)

type setupState string

const (
	stateFound    setupState = "found"   // and not applied
	stateApplied  setupState = "applied" // or would be, in a dry run
	stateAlready  setupState = "already" // the workshop has the same
	stateKept     setupState = "kept"    // the workshop has its own
	stateEarlier  setupState = "earlier" // an earlier import applied it, and it may have been changed since
	stateUnusable setupState = "unusable"
	stateFailed   setupState = "failed"
)

// change applies an item through the admin API.
type change interface {
	// check changes nothing. It returns stateFound if applying would replace nothing.
	check(context.Context, *Bringer) (setupState, error)
	apply(context.Context, *Bringer) (message string, err error)
}

func (i *setupItem) inUse() bool { return i.State == stateApplied || i.State == stateAlready }

// findSetup fails only if a templates folder that was given can't be read.
func (b *Bringer) findSetup() error {
	if dir := b.templatesFolder(); dir != "" {
		if err := b.findTemplates(dir); err != nil && b.sources.Workflows != "" {
			return fmt.Errorf("cannot read %s: %s", dir, why(err))
		} else if err != nil {
			b.warn("The templates folder %s can't be read: %s.", plain(dir), why(err))
		}
	}
	b.findSettings()
	b.findConnections()
	return nil
}

// applySetup settles every item. A refused item is reported, and doesn't fail the import.
func (b *Bringer) applySetup(ctx context.Context) (err error) {
	if len(b.setup) > 0 && b.sources.ApplySettings {
		err = b.ask(ctx, http.MethodGet, "/api/status", nil, nil, &b.view)
	}
	for _, item := range b.setup {
		if item.State == "" {
			item.State = stateFound
		}
		if err == nil && item.State == stateFound {
			err = b.applyItem(ctx, item)
		}
		_, _ = fmt.Fprintf(b.report.lines, "%s %s: %s\n", item.Kind, item.Title, strings.TrimSpace(b.describe(item.State)+". "+item.Why))
	}
	if err != nil {
		return fmt.Errorf("the import stopped: %w; import again to continue", err)
	}
	return nil
}

func (b *Bringer) applyItem(ctx context.Context, item *setupItem) (err error) {
	id := item.Kind + "/" + strings.ToValidUTF8(item.Name, "?")
	if slices.Contains(b.ready.Imported, id) {
		item.State = stateEarlier
		return nil
	}
	if !b.sources.ApplySettings {
		return nil
	}
	item.State, err = item.change.check(ctx, b)
	if err == nil && item.State == stateFound {
		item.State = stateApplied
		if !b.sources.DryRun {
			item.Why, err = item.change.apply(ctx, b)
		}
	}
	if err != nil {
		item.State, item.Why = stateFailed, err.Error()
	}
	item.Why = plain(item.Why)
	switch {
	case item.inUse():
		return b.record(ctx, id)
	case err != nil && stopsImport(err):
		return err
	}
	return nil
}

// recordClass makes everyone who had an account or a file in v1 count as a participant.
func (b *Bringer) recordClass(ctx context.Context) error {
	var items []string
	for _, u := range b.ready.People {
		hadAccount := slices.ContainsFunc(b.ready.Accounts, func(a Account) bool { return a.Name == u })
		if u != b.ready.Instructor && (hadAccount || slices.ContainsFunc(b.tree.found, func(f found) bool { return f.User == u })) {
			items = append(items, state.ImportedAccount(u))
		}
	}
	return b.record(ctx, items...)
}

func (b *Bringer) record(ctx context.Context, items ...string) error {
	items = slices.DeleteFunc(items, func(item string) bool { return slices.Contains(b.ready.Imported, item) })
	if len(items) == 0 || b.sources.DryRun || !b.ready.CanRecord {
		return nil
	}
	return b.post(ctx, "/api/import/v1/record", map[string]any{"items": items}, nil)
}

// settleKeys counts a key as used only if it defines an account, was applied or went into the new env file.
func (b *Bringer) settleKeys() {
	for i := range b.env.Keys {
		k := &b.env.Keys[i]
		var item *setupItem
		for _, other := range b.setup {
			if slices.Contains(other.keys, k.Key) && (item == nil || item.State == stateUnusable || other.inUse()) {
				item = other
			}
		}
		switch {
		case k.Account != "" || b.env.values[k.Key] == "":
		case item != nil && item.inUse():
			k.Ignored, k.Applied = "", item.Title
			if item.Kind == kindTemplate {
				k.Applied = "templates"
			}
		case k.Setting != "" && b.sources.WriteEnv != "":
		case item != nil:
			k.Ignored = b.describe(item.State)
		case k.Setting != "":
			k.Ignored = fmt.Sprintf("not applied; --write-env converts it to %s=%s", k.Setting, plain(k.Value))
		}
	}
}

var errOlderServers = cluster.Errorf(cluster.Conflict, "upgrade every server before you apply v1's templates, settings and connections")
