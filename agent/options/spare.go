package options

import (
	"strings"

	"github.com/ahelme/comfyume/cluster/state"
)

func (o *Options) spareAddressRow() row {
	return row{Setting: Setting{
		Key: state.OptionSpareAddress, Title: "Spare address", Kind: "choice", Choices: []string{"off", "on"}, Value: o.text(state.OptionSpareAddress, "off"),
		Help: "Keeps a public address open on your standby. After a takeover, participants connect through it, and their files are processed on that computer. It uses Tailscale Funnel, which we have tried only on a test tailnet.",
	}, change: option(state.OptionSpareAddress, func(text string) (string, error) {
		if value := strings.ToLower(text); value == "on" || value == "off" {
			return value, nil
		}
		return "", invalid("%.40q is not a valid choice. Enter on or off.", text)
	})}
}
