// Prints what the package exports, one fact on each line. NODE_PATH leads to the package.
//
// Types are read from its declarations, which leave out what is marked as internal.
'use strict';

const path = require('node:path');

// The places in which client/node/build.js looks.
module.paths.push(path.join(__dirname, '../../../../../client/node/node_modules'), '/usr/share/nodejs', '/usr/local/share/nodejs');
const ts = require('typescript');

const index = require.resolve('disqo').replace(/\.js$/, '.d.ts');
const program = ts.createProgram([index], { lib: ['lib.es5.d.ts'], types: [] });
const checker = program.getTypeChecker();
const printer = ts.createPrinter({ removeComments: true });

const note = (key, value) => console.log(`${key} -> ${value}`);
const BUILT_IN = new Set(['AbortSignal', 'Buffer', 'Date', 'Error', 'Promise', 'Record', 'Uint8Array']);

// The text of a type. If it names a type of the package, any value is accepted, because a program does not depend on that name.
function text(node) {
  const printed = node ? printer.printNode(ts.EmitHint.Unspecified, node, node.getSourceFile()).replace(/\s+/g, ' ') : '-';
  return (printed.match(/\b[A-Z]\w*/g) ?? []).every((name) => BUILT_IN.has(name)) ? printed : '*';
}

function isPublic(node) {
  const hidden = ts.getCombinedModifierFlags(node) & ts.ModifierFlags.NonPublicAccessibilityModifier;
  return !hidden && !program.isSourceFileDefaultLibrary(node.getSourceFile());
}

// Each parameter is a fact of its own, so that an optional one may be added at the end.
function signature(name, node) {
  const required = node.parameters.filter((p) => !p.questionToken && !p.dotDotDotToken);
  note(name, `function, requires ${required.length}`);
  note(`${name} result`, text(node.type));
  node.parameters.forEach((p, i) => note(`${name} parameter ${i + 1}`, text(p.type)));
}

function member(name, declarations = []) {
  declarations.filter(isPublic).forEach((node, i) => {
    const key = i === 0 ? name : `${name} (${i + 1})`;
    if (ts.isFunctionLike(node) && !ts.isAccessor(node)) {
      signature(key, node);
    } else {
      note(key, text(node.type || node.initializer));
    }
  });
}

function members(name, type) {
  for (const property of type.getProperties()) {
    member(`${name}.${property.name}`, property.declarations);
  }
}

function declaration(name, symbol) {
  if (!(symbol.flags & ts.SymbolFlags.Type)) {
    member(name, symbol.declarations);
    return;
  }
  const [node] = symbol.declarations;
  if (ts.isTypeAliasDeclaration(node) && !ts.isTypeReferenceNode(node.type)) {
    note(name, text(node.type));
    return;
  }
  note(name, '*');
  members(name, checker.getDeclaredTypeOfSymbol(symbol));
  if (ts.isClassDeclaration(node)) {
    const statics = checker.getTypeOfSymbolAtLocation(symbol, node);
    member(`new ${name}`, statics.getConstructSignatures().flatMap((s) => s.declaration || []));
    members(`static ${name}`, statics);
  }
}

for (const [name, value] of Object.entries(require('disqo'))) {
  note(`value ${name}`, typeof value);
  for (let base = Object.getPrototypeOf(value); base.name; base = Object.getPrototypeOf(base)) {
    note(`${name} is a ${base.name}`, 'yes');
  }
}
for (const symbol of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(index)))) {
  declaration(symbol.name, checker.getAliasedSymbol(symbol));
}
