package importv1

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/ahelme/comfyume/cluster/policy"
)

// findSettings lists the settings that a running workshop can change. The domain is left out,
// because the installer asks for it, and it must match the certificate.
func (b *Bringer) findSettings() {
	add := func(key, name, title string, c change) {
		b.setup = append(b.setup, &setupItem{Kind: kindSetting, Name: name, Title: title, keys: []string{key}, change: c})
	}
	if text := b.env.values["QUEUE_MODE"]; text != "" {
		if mode, err := parseQueueMode(text); err == nil {
			add("QUEUE_MODE", "queue-mode", "queue order "+string(mode), queueMode(mode))
		}
	}
	if depth := b.env.converted("MAX_QUEUE_DEPTH"); depth != "" {
		add("MAX_QUEUE_DEPTH", "max-queue-depth", "maximum queue length "+depth, option{"max-queue-depth", depth})
	}
}

func parseQueueMode(text string) (policy.Mode, error) {
	return policy.ParseMode(strings.ReplaceAll(strings.ToLower(text), "_", "-"))
}

type queueMode string

func (m queueMode) check(_ context.Context, b *Bringer) (setupState, error) {
	switch b.ready.QueueMode {
	case "":
		return stateFound, nil
	case string(m):
		return stateAlready, nil
	}
	return stateKept, nil
}

func (m queueMode) apply(ctx context.Context, b *Bringer) (string, error) {
	return "", b.ask(ctx, http.MethodPost, "/api/queue/mode", url.Values{"mode": {string(m)}}, nil, nil)
}

// option is a setting on the dashboard's Settings page.
type option struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

func (o option) check(ctx context.Context, b *Bringer) (setupState, error) {
	var listed struct {
		Settings []struct{ Key, Value, From string }
	}
	err := b.ask(ctx, http.MethodGet, "/api/settings", nil, nil, &listed)
	for _, s := range listed.Settings {
		switch {
		case s.Key != o.Key:
		case s.Value == o.Value:
			return stateAlready, nil
		case s.From != "default":
			return stateKept, nil
		}
	}
	return stateFound, err
}

func (o option) apply(ctx context.Context, b *Bringer) (string, error) {
	return "", b.post(ctx, "/api/settings", o, nil)
}
