package userdata

import (
	"bytes"
	"encoding/json"
	"maps"
	"unicode/utf8"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/redact"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/valyala/fasthttp"
)

// The frontend draws no text in nodes once it would be smaller than minFontSize pixels.
// Frontends before 1.26.7 stored a zoom level instead, which newer ones convert.
const (
	minFontSize      = "LiteGraph.Canvas.MinFontSizeForLOD"
	oldZoomThreshold = "LiteGraph.Canvas.LowQualityRenderingZoomThreshold"
)

// presets are settings that a workshop's pages start with; what the user sets
// wins. They keep pages from asking the internet for news and from calling the
// assets API that is off. They also keep node text visible down to 22% zoom: the
// frontend's own limit is 57%, and templates open further out than that.
func presets() map[string]json.RawMessage {
	return map[string]json.RawMessage{
		"Comfy.Notification.ShowVersionUpdates": json.RawMessage("false"),
		"Comfy.Assets.UseAssetAPI":              json.RawMessage("false"),
		"Comfy.Graph.CanvasInfo":                json.RawMessage("false"), // The workshop's panel is in its corner.
		minFontSize:                             json.RawMessage("3"),
	}
}

// asUTF8 converts JSON in another encoding, and replaces the bytes that remain unreadable.
func asUTF8(raw []byte) []byte {
	if raw = written.UTF8(raw); utf8.Valid(raw) {
		return raw
	}
	return bytes.ToValidUTF8(raw, []byte("\ufffd"))
}

// allSettings are a user's own over the presets, without API keys for a viewer.
func (ud *Store) allSettings(c *web.Call) (map[string]json.RawMessage, error) {
	own := map[string]json.RawMessage{}
	ud.cfg.Files(func(t *files.Table) {
		for _, s := range t.Settings(c.User) {
			own[s.Key] = asUTF8(s.Value) // earlier versions stored any bytes
		}
	})
	all := presets()
	if _, chosen := own[oldZoomThreshold]; chosen {
		delete(all, minFontSize) // The frontend converts the old setting only if the new one is unset.
	}
	maps.Copy(all, own)
	filter := redact.For(c)
	if filter == nil {
		return all, nil
	}
	raw, err := json.Marshal(all) // a key is recognised by its setting's name
	if err != nil {
		return nil, err
	}
	var clean map[string]json.RawMessage
	err = json.Unmarshal(filter.Document(raw), &clean)
	return clean, err
}

// Settings is GET /settings.
func (ud *Store) Settings(c *web.Call) {
	all, err := ud.allSettings(c)
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(all)
}

// Setting is GET /settings/{id}.
func (ud *Store) Setting(c *web.Call) {
	all, err := ud.allSettings(c)
	if err != nil {
		c.Fail(err)
		return
	}
	v, ok := all[c.Params["id"]]
	if !ok {
		v = json.RawMessage("null")
	}
	c.JSON(v)
}

// PutSettings merges an object of settings.
func (ud *Store) PutSettings(c *web.Call) {
	fields, err := rawjson.ParseObject(asUTF8(c.Body))
	if err != nil {
		c.Fail(comfy.InvalidJSON(err))
		return
	}
	cmd := &files.PutSettings{User: c.User}
	for _, f := range fields {
		cmd.Settings = append(cmd.Settings, files.Setting{Key: f.Key, Value: f.Value})
	}
	ud.keepSettings(c, cmd)
}

// PutSetting stores one value, whatever content type the page gave it.
func (ud *Store) PutSetting(c *web.Call) {
	value := asUTF8(c.Body)
	if err := written.CheckJSON(value); err != nil {
		c.Fail(cluster.Errorf(cluster.Invalid, "This setting's value is %s.", cluster.MessageOf(err)))
		return
	}
	ud.keepSettings(c, &files.PutSettings{User: c.User, Settings: []files.Setting{{Key: c.Params["id"], Value: value}}})
}

// keepSettings commits a change of settings that is within the user's bounds.
func (ud *Store) keepSettings(c *web.Call, cmd *files.PutSettings) {
	own := ud.cfg.Quotas.Of(c.User)
	defer own.Change()()
	var err error
	ud.cfg.Files(func(t *files.Table) { err = t.Fits(cmd) })
	if err == nil && !own.Log(len(c.Body)) {
		err = cluster.Errorf(cluster.Quota, "Couldn't save this setting because you've made too many changes in a short time. Wait a minute and try again.")
	}
	if err != nil {
		c.Fail(err)
		return
	}
	ud.commitEmpty(c, cmd)
}

// commitEmpty commits one change and answers 200 without a body.
func (ud *Store) commitEmpty(c *web.Call, cmd cluster.Command) {
	if _, err := web.Commit(c, ud.cfg.Propose, cmd); err != nil {
		c.Fail(err)
		return
	}
	c.Empty(fasthttp.StatusOK)
}
