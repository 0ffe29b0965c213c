// The page's start: who is asked, and where it is shown.

import { App } from './app.js';
import { offerFresh } from './fresh.js';
import { nodesOfPage } from './page_meta.js';
import { watchDate } from './time/midnight.js';
import { pollUnjoinedChannel } from './channels/unjoined.js';
import { closePanelsOnBack } from './navigation/back.js';
import { noticeSurvivedFailures } from './cluster/failure_notice.js';
import { prepareSound } from './notifications/sound.js';
import { followLanguage, loadLanguage } from './language/catalogs.js';
import { Page } from './view/page.js';
import { applyTheme } from './account/theme.js';
import { followVisualViewport } from './ui/viewport.js';
import { t } from './words.js';

applyTheme();
const app = new App({ own: location.origin, nodes: nodesOfPage() });
loadLanguage().then(start);

function start() {
  let page = new Page(app);
  document.body.append(page.element);
  app.onLanguage = () => {
    page.remove();
    page = new Page(app);
    document.body.append(page.element);
  };
  followLanguage(app);
  offerFresh(app);
  noticeSurvivedFailures(app);
  pollUnjoinedChannel(app);
  closePanelsOnBack(app);
  followVisualViewport();
  prepareSound();
  watchDate(() => (app.dispatch({ type: 'new_day' }), app.tell()));
  app.push.startAfterFirstRender();
  // These are the newest browser features that the web client needs. Without them, uploads would hang and no menu would open.
  if (globalThis.AbortSignal?.any && document.body.showPopover) app.start();
  else document.body.replaceChildren(Object.assign(document.createElement('p'), { className: 'unsupported', textContent: t('browser.old') }));
}
