package importv1

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

// connection is a form on the dashboard's Connections page.
type connection struct {
	name   string
	values map[string]string // by field; includes secrets
	// guesses are the bucket names to try, if .env has none.
	guesses []string
}

// findConnections never includes backups, because testing that connection writes to the bucket.
func (b *Bringer) findConnections() {
	b.findConnection("huggingface", "Hugging Face", "", map[string]string{"HF_TOKEN": "token"})
	b.findConnection("civitai", "Civitai", "", map[string]string{"CIVITAI_TOKEN": "token"})
	b.findConnection("verda", "Verda", "doesn't turn on renting", map[string]string{"VERDA_CLIENT_ID": "client_id", "VERDA_CLIENT_SECRET": "client_secret"})
	_, ntfy := b.findConnection("notifications", "ntfy", "sends a test message", map[string]string{"NTFY_TOPIC": "topic"})
	ntfy.values["method"] = "ntfy"

	item, r2 := b.findConnection("model-bucket", "R2 model bucket", "read-only",
		map[string]string{"R2_ENDPOINT": "address", "R2_ACCESS_KEY_ID": "key_id", "R2_SECRET_ACCESS_KEY": "secret"})
	endsWithBucket := strings.Contains(strings.Trim(strings.Replace(r2.values["address"], "://", "", 1), "/"), "/")
	if name := b.env.values["R2_MODELS_BUCKET"]; name != "" {
		r2.values["bucket"] = name
		item.keys = append(item.keys, "R2_MODELS_BUCKET")
		item.note += ", " + plain(name)
	} else if !endsWithBucket {
		r2.guesses = []string{"comfyume-model-vault-backups", "comfy-multi-model-vault-backup"} // from v1's docs/admin-backup-restore.md
		item.note += ", trying v1's usual names"
	}
}

// findConnection lists a connection if .env has any of its keys. fields maps each key to a form field.
func (b *Bringer) findConnection(name, title, note string, fields map[string]string) (*setupItem, *connection) {
	c := &connection{name: name, values: map[string]string{}}
	item := &setupItem{Kind: kindConnection, Name: name, Title: title, note: note, keys: slices.Sorted(maps.Keys(fields)), change: c}
	for _, key := range item.keys {
		if value := b.env.values[key]; value != "" {
			c.values[fields[key]] = value
		} else {
			item.State, item.Why = stateUnusable, key+" is missing from .env."
		}
	}
	if len(c.values) > 0 {
		b.setup = append(b.setup, item)
	}
	return item, c
}

func (c *connection) check(ctx context.Context, b *Bringer) (setupState, error) {
	var listed struct{ Connections []status.Connection }
	err := b.ask(ctx, http.MethodGet, "/api/connections", nil, nil, &listed)
	for _, have := range listed.Connections {
		if have.Name == c.name && (have.Connected || have.Override != "" || have.Problem != "") {
			return stateKept, nil
		}
	}
	if c.name == "verda" && b.view.Head.Renting {
		return "", cluster.Errorf(cluster.Conflict, "Renting is on, so these credentials could start a rental. Enter them on the Connections page.")
	}
	return stateFound, err
}

func (c *connection) apply(ctx context.Context, b *Bringer) (string, error) {
	if c.guesses == nil {
		return c.save(ctx, b)
	}
	var first error
	for _, bucket := range c.guesses {
		c.values["bucket"] = bucket
		message, err := c.save(ctx, b)
		if err == nil || stopsImport(err) {
			return "The bucket is " + bucket + ". " + message, err
		}
		first = cmp.Or(first, err)
	}
	return "", cluster.Errorf(cluster.Invalid, "%s If the bucket isn't named %s, add R2_MODELS_BUCKET=NAME to .env.", cluster.MessageOf(first), c.guesses[0])
}

// save stores the connection if it passes its test. The agent removes secrets from its reply.
func (c *connection) save(ctx context.Context, b *Bringer) (string, error) {
	var reply struct{ Message string }
	err := b.post(ctx, "/api/connections/save", map[string]any{"name": c.name, "values": c.values}, &reply)
	return reply.Message, err
}
