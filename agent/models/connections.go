package models

import (
	"context"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/agent/internal/modelbucket"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/hub"
)

// NewConnected adds the model verbs to a node. Downloads use the Hugging Face, Civitai and model bucket
// connections. On a core node Run must run too.
func NewConnected(cfg *config.Config, n *node.Node, service *connections.Service) *Models {
	m := newModels(cfg, n, modelbucket.New(service))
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
	service.Register(m.bucket.Kind())
	m.UseTokens(func(s hub.Service) string {
		saved, _ := service.Values(names[s]) // empty until it is connected
		return saved["token"]
	})
	return m
}
