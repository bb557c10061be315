// Command comfyume-connect is `comfyume-agent connect` by itself, for the machines of
// participants: small, and for Windows too.
package main

import (
	"context"
	"os"

	"github.com/alecthomas/kong"

	"github.com/ahelme/comfyume/agent/comfyume-agent/local"
)

func main() {
	var c local.Command
	k := kong.Parse(&c, kong.Name("comfyume-connect"), kong.Description("Connect apps on this computer to your ComfyUI in the workshop, as if it were running locally."))
	k.FatalIfErrorf(c.Run(context.Background(), local.Terminal{In: os.Stdin, Out: os.Stdout, Token: os.Getenv("COMFYUME_TOKEN")}))
}
