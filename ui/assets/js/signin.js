// What a page does that may not look: it goes where one signs in, or asks for the node's token.
import { el } from "./dom.js";
import { button } from "./parts/button.js";
import { toast } from "./parts/toast.js";
import { rememberPage, signIn } from "./tab.js";

/** askForToken returns when the page is signed in. At a gateway the answer says where that is done. */
export function askForToken(answer) {
  const where = answer.headers.get("Location");
  if (where) {
    rememberPage();
    location.replace(where);
    return new Promise(() => {}); // this page ends here
  }
  return new Promise((done) => {
    const token = el("input", { type: "password", autocomplete: "off", required: true, autofocus: true });
    const submit = async (e) => {
      e.preventDefault();
      const why = await signIn(token.value.trim());
      token.value = "";
      if (why) return toast(why, { bad: true });
      box.close();
      return done();
    };
    const box = el("dialog.dialog", { "aria-labelledby": "signin-title", oncancel: (e) => e.preventDefault() },
      el("header", el("h1#signin-title", "Enter this machine's token")),
      el("form.body", { onsubmit: submit },
        el("p", "Run ", el("code", "comfyume-agent dashboard"), " on this machine, or paste the contents of the ", el("code", "token"), " file in its state folder."),
        el("label", "Token", token), el("div.line", button("Open the dashboard", { look: "main", type: "submit" }))));
    box.addEventListener("close", () => box.remove());
    document.body.append(box);
    box.showModal();
  });
}
