// Compiles the package:
//
//     node build.js           into dist, beside the sources
//     node build.js FOLDER    into a complete package in FOLDER, without writing anywhere else
//
// It takes TypeScript and Node's types from node_modules, or else from Debian's packages. If one is missing, it exits with 3.
// npm runs it as the script prepare when it packs or installs this folder. It then first tries to download what is missing.
'use strict';

const { spawnSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');

// .ci/tools puts the types into the last folder if Node.js is not Debian's own.
const LIBRARIES = [path.join(__dirname, 'node_modules'), '/usr/share/nodejs', '/usr/local/share/nodejs'];
const TOOL_MISSING = 3;

function find(name) {
  return LIBRARIES.map((folder) => path.join(folder, name)).find((file) => fs.existsSync(file));
}

// npm does not install the devDependencies of a folder that an application depends on. The options override the
// application's settings, which this process inherits.
function downloadTools() {
  const options = '--prefix=. --global=false --include=dev --ignore-scripts --no-save --no-package-lock --no-audit --no-fund';
  spawnSync(`npm install ${options}`, { cwd: __dirname, shell: true, stdio: 'inherit' });
}

function locate(name) {
  if (!find(name) && process.env.npm_lifecycle_event === 'prepare') {
    downloadTools();
  }
  const found = find(name);
  if (!found) {
    console.error(`disqo cannot be compiled without ${name}: run "npm install" in ${__dirname}, or install Debian's node-typescript and nodejs`);
    process.exit(TOOL_MISSING);
  }
  return found;
}

const target = path.resolve(process.argv[2] || __dirname);
const compiler = path.join(locate('typescript'), 'lib', 'tsc.js');
const types = path.dirname(locate('@types/node'));
const options = ['--project', __dirname, '--typeRoots', types, '--outDir', path.join(target, 'dist')];
if (spawnSync(process.execPath, [compiler, ...options], { stdio: 'inherit' }).status !== 0) {
  process.exit(1);
}
if (target !== __dirname) {
  const manifest = require('./package.json');
  delete manifest.scripts; // they need the sources
  delete manifest.devDependencies;
  fs.writeFileSync(path.join(target, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
  for (const file of fs.readdirSync(__dirname).filter((name) => name.endsWith('.md') || name === 'LICENSE')) {
    fs.copyFileSync(path.join(__dirname, file), path.join(target, file));
  }
}
