// Workspace access. The server renders the page as plain forms; this adds the navigation.
import { frame } from "../parts/frame.js";

frame("Workspace access");
