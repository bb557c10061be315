package agent

import (
	"context"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/models"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/hub"
)

// connectHubs registers the Hugging Face, Civitai and model bucket connections, and makes downloads use them.
func connectHubs(cfg *config.Config, service *connections.Service, m *models.Models) {
	names := map[hub.Service]string{hub.HuggingFace: "huggingface", hub.Civitai: "civitai"}
	register := func(s hub.Service, key string, override config.Secret, help string, field connections.Field) {
		field.Name, field.Secret = "token", true
		service.Register(connections.Kind{
			Name: names[s], Title: string(s), Help: help + " It stays on your servers; GPU machines never receive it.", Fields: []connections.Field{field},
			Override: func() string {
				if override == "" {
					return ""
				}
				return key
			},
			InDoubt: func() bool { return m.IsTokenRejected(s) },
			Test: func(ctx context.Context, v connections.Values) (connections.Result, error) {
				message, err := m.TestToken(ctx, s, v["token"])
				return connections.Result{Message: message, Rejected: cluster.CodeOf(err) == cluster.Invalid}, err
			},
		})
	}
	register(hub.HuggingFace, "HF_TOKEN", cfg.HFToken, "Add a token to download gated models, whose licence you accept on Hugging Face.",
		connections.Field{Label: "Access token", Placeholder: "hf_…", Hint: "Create a token of the type Read at huggingface.co/settings/tokens."})
	register(hub.Civitai, "CIVITAI_TOKEN", cfg.CivitaiToken, "Add an API key to download models that require a Civitai account.",
		connections.Field{Label: "API key", Hint: "Create one under API Keys at civitai.com/user/account."})
	m.ConnectBucket(service)
	m.UseTokens(func(s hub.Service) string {
		saved, _ := service.Values(names[s]) // empty until it is connected
		return saved["token"]
	})
}
