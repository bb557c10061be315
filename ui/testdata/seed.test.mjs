// Seeds that are typed on the Desk.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const { seedError } = await import(pathToFileURL(`${process.env.DESK}/js/form/new-take-fields.js`));

test("only a seed that would be rounded is refused", () => {
  const field = { value: "18446744073709551615" }; // the take's own seed is never rewritten
  for (const text of ["", "x", "0", "-1", "007", "999999999999999", "9007199254740992", "18446744073709550000", field.value])
    assert.equal(seedError(field, text), "", text);
  for (const text of ["9007199254740993", "-9007199254740993", "12345678901234567890", "9".repeat(400)])
    assert.match(seedError(field, text), /would round/, text);
});
